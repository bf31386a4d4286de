package native

import (
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/engine/job"
	"github.com/harepost/harepost/test/must"
)

func TestEveryFieldOfAFilterIsParsedAndShown(t *testing.T) {
	want := slices.Sorted(maps.Keys(maps.Collect(job.FilterTexts(new(engine.Filter)))))
	if shown := slices.Sorted(slices.Values(filterFields)); !slices.Equal(shown, want) {
		t.Errorf("filterJSON has %q, want %q", shown, want)
	}
	for _, name := range want {
		var f filter
		known, err := f.set(name, "a")
		if name != "status" && (!known || err == nil && f == filter{}) {
			t.Errorf("%s is ignored", name)
		}
	}
}

func TestCausesAreTheDocumentedErrorCodes(t *testing.T) {
	document, err := os.ReadFile("../openapi/v1.yaml")
	must.NoError(t, err)
	documented := strings.Split(string(regexp.MustCompile(`'\^\((timeout\|.*)\): '`).FindSubmatch(document)[1]), "|")
	if slices.Sort(documented); !slices.Equal(slices.Sorted(slices.Values(causes)), documented) {
		t.Errorf("a filter knows the causes %q, and an attempt can have %q", causes, documented)
	}
}
