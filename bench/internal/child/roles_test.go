package child

import (
	"bytes"
	"strings"
	"testing"
)

func TestChildRefusesAnUnknownRole(t *testing.T) {
	if err := Run(t.Context(), "cook", strings.NewReader(""), new(bytes.Buffer)); err == nil {
		t.Error("no error for an unknown role")
	}
}
