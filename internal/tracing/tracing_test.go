package tracing

import (
	"strings"
	"testing"
)

const example = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01"

func TestParseFollowsTheStandard(t *testing.T) {
	unsampled := example[:53] + "00"
	for text, want := range map[string]string{
		example:                       example,
		unsampled:                     unsampled,
		example[:53] + "03":           example,
		example[:53] + "02":           unsampled,
		"cc" + example[2:] + "-later": example,

		"":                                    "",
		example[:54]:                          "",
		example + "-later":                    "",
		"cc" + example[2:] + "later":          "",
		"ff" + example[2:]:                    "",
		strings.ToUpper(example):              "",
		example[:53] + "0g":                   "",
		strings.ReplaceAll(example, "-", "_"): "",
		"00-00000000000000000000000000000000-00f067aa0ba902b7-01": "",
		"00-4bf92f3577b34da6a3ce929d0e0e4736-0000000000000000-01": "",
	} {
		if got := Parse(text).String(); got != want {
			t.Errorf("%q is read as %q, want %q", text, got, want)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add(example)
	f.Fuzz(func(t *testing.T, text string) {
		if c := Parse(text); Parse(c.String()) != c || c.IsValid() && c.String()[3:52] != text[3:52] {
			t.Errorf("%q is read as %q", text, c)
		}
	})
}

func TestBeginSamplesByRatioOrByParent(t *testing.T) {
	const draws = 100_000
	share := func(tracer Tracer, parent func() Context) float64 {
		sampled := 0
		for range draws {
			p := parent()
			switch c := tracer.Begin(p); {
			case c.Sampled && (c.Span == p.Span || p.IsValid() && c.Trace != p.Trace):
				t.Fatalf("%v is no child of %v", c, p)
			case c.Sampled:
				sampled++
			case c.Trace != p.Trace || c.Span != p.Span:
				t.Fatalf("the unsampled %v does not stand for its parent %v", c, p)
			}
		}
		return float64(sampled) / draws
	}
	none := func() Context { return Context{} }
	unsampled := func() Context { c := NewTrace(); c.Sampled = false; return c }
	for name, c := range map[string]struct {
		tracer    Tracer
		parent    func() Context
		low, high float64
	}{
		"all":                   {Tracer{Ratio: 1}, none, 1, 1},
		"none":                  {Tracer{}, NewTrace, 0, 0},
		"a share":               {Tracer{Ratio: 0.01, FollowParent: true}, none, 0.007, 0.013},
		"a share of callers":    {Tracer{Ratio: 0.01}, NewTrace, 0.007, 0.013},
		"a sampled parent":      {Tracer{FollowParent: true}, NewTrace, 1, 1},
		"an unsampled parent":   {Tracer{Ratio: 1, FollowParent: true}, unsampled, 0, 0},
		"a parent that is moot": {Tracer{Ratio: 1}, unsampled, 1, 1},
	} {
		if got := share(c.tracer, c.parent); got < c.low || got > c.high {
			t.Errorf("%s: %v are sampled, want %v to %v", name, got, c.low, c.high)
		}
	}
}

func TestUnsampledRequestAllocatesNothing(t *testing.T) {
	tracer, text := Tracer{FollowParent: true}, example[:53]+"00"
	if n := testing.AllocsPerRun(100, func() { tracer.Begin(Parse(text)); tracer.Begin(Parse("")) }); n > 0 {
		t.Errorf("%v allocations", n)
	}
}
