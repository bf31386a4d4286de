package qstash

import (
	"strings"

	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/engine"
)

// appendMessageID appends a delivery's id with "msg_" in place of "hr_".
func appendMessageID(b []byte, id engine.DeliveryID) []byte {
	var buf [32]byte
	return append(append(b, "msg_"...), id.Append(buf[:0])[len("hr_"):]...)
}

// messageID returns the id of a delivery as a message.
func messageID(id engine.DeliveryID) string {
	var buf [32]byte
	return string(appendMessageID(buf[:0], id))
}

// maxNameChars limits the names that users choose.
const maxNameChars = 128

// checkName validates the name of a URL group, an endpoint or another object that a path can name.
func checkName(field, name string) error {
	stray := strings.ContainsFunc(name, func(r rune) bool {
		return !('a' <= r && r <= 'z' || 'A' <= r && r <= 'Z' || '0' <= r && r <= '9' || r == '-' || r == '_' || r == '.')
	})
	if stray || strings.Trim(name, ".") == "" || len(name) > maxNameChars {
		return problem.RefusedValue(field, name, "it must have 1 to 128 letters, digits, hyphens, underscores or dots, and not only dots")
	}
	return nil
}
