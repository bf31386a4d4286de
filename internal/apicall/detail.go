package apicall

import (
	"encoding/json"
	"strings"
)

// Detail returns an error's detail, which is a text or a list of invalid fields.
func Detail(body []byte) string {
	var plain struct{ Detail string }
	if json.Unmarshal(body, &plain) == nil {
		return plain.Detail
	}
	var invalid struct {
		Detail []struct {
			Loc []string // "body" or "query", then the field's path
			Msg string
		}
	}
	if json.Unmarshal(body, &invalid) != nil {
		return ""
	}
	var reasons []string
	for _, field := range invalid.Detail {
		if len(field.Loc) > 1 {
			field.Msg = strings.Join(field.Loc[1:], ".") + ": " + field.Msg
		}
		reasons = append(reasons, field.Msg)
	}
	return strings.Join(reasons, "; ")
}
