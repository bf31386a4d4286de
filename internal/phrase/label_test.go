package phrase

import "testing"

func TestMetricLabelHasOnlyTheEscapesOfPrometheus(t *testing.T) {
	if got, want := MetricLabel("a\u3000b\u00a0\t\"\\\n\xff"), "\"a\u3000b\u00a0\t\\\"\\\\\\n\uFFFD\""; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
