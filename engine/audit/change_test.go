package audit

import (
	"slices"
	"testing"
)

// Otherwise changes of the path would displace the earlier hosts.
func TestMergeKeepsOneURLOfEachOrigin(t *testing.T) {
	earlier := Changes{{"url", "", "http://a:1"}, {"url", "http://a:1", "http://b:1"}, {"url", "http://b:1", "http://b:1 (new path)"}}
	latest := Change{"url", "http://b:1", "http://b:1 (new credentials)"}
	if got, want := (Changes{latest}).After(earlier), (Changes{earlier[0], latest}); !slices.Equal(got, want) {
		t.Errorf("After = %v, want %v", got, want)
	}
}
