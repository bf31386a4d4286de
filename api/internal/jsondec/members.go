package jsondec

import (
	"bytes"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"maps"
	"slices"
)

// Members are those of a JSON object, for a caller that edits a request before it decodes it.
type Members map[string]jsontext.Value

// ParseMembers returns no members for a value that is not a valid object.
func ParseMembers(raw []byte) Members {
	var m Members
	if json.Unmarshal(raw, &m) != nil || m == nil {
		return Members{}
	}
	return m
}

// Text returns the object, with each value byte for byte.
func (m Members) Text() []byte {
	var members [][]byte
	for _, name := range slices.Sorted(maps.Keys(m)) {
		quoted, _ := jsontext.AppendQuote(nil, name) // it was valid in the request
		members = append(members, slices.Concat(quoted, []byte(":"), m[name]))
	}
	return slices.Concat([]byte("{"), bytes.Join(members, []byte(",")), []byte("}"))
}
