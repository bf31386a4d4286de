package native

import (
	"maps"
	"slices"
	"testing"

	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/engine/job"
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
