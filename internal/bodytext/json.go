package bodytext

import "encoding/json/jsontext"

// NormalJSON returns the form that a JSON text has in common with its copies by other serializers. Those differ
// in white space, in the order of members, and in numbers such as 1.0 for 1. Any other text is returned as it is.
func NormalJSON(text []byte) []byte {
	// Integers keep their digits, because two large ones can be the same float.
	normal, err := jsontext.AppendFormat(nil, text, jsontext.ReorderRawObjects(true), jsontext.CanonicalizeRawFloats(true))
	if err != nil {
		return text
	}
	return normal
}
