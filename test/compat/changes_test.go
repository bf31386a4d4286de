package compat

import (
	"testing"

	"github.com/harepost/harepost/test/must"
)

func TestChangesRebuildTheNewText(t *testing.T) {
	texts := []string{"", "a\n", "a\nb\nc\n", "c\nb\na\n", "a\n\n  b\n\na\n", "b\nd", "-1 a\n+1 b\n"}
	for _, old := range texts {
		for _, current := range texts {
			got, err := applyChanges(old, changesBetween(old, current))
			must.NoError(t, err)
			must.Equal(t, "the text after "+old, got, current)
		}
	}
}

func TestChangesNameOnlyTheLinesThatDiffer(t *testing.T) {
	must.Equal(t, "the changes", changesBetween("a\nb\nd\n", "a\nc\nd\ne\n"), "-2 b\n+2 c\n+4 e\n")
}

func TestChangesOfAnotherTextAreRefused(t *testing.T) {
	for _, changes := range []string{"-1 b\n", "-9 a\n", "+9 a\n", "a\n"} {
		if text, err := applyChanges("a\nb\n", changes); err == nil {
			t.Errorf("the changes %q gave %q, and no error", changes, text)
		}
	}
}
