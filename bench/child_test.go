package bench

import (
	"bytes"
	"strings"
	"testing"
)

func TestChildRefusesAnUnknownRole(t *testing.T) {
	if err := Child(t.Context(), "cook", strings.NewReader(""), new(bytes.Buffer)); err == nil {
		t.Error("no error for an unknown role")
	}
}
