package report

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/aclements/go-moremath/mathx"
	"github.com/aclements/go-moremath/stats"
)

// A value has changed if its median moved by more than minShift and the difference is significant.
// With enoughRounds on both sides, that means a rank-sum p-value below alpha. With fewer, the
// ranges must not overlap. A single round is not judged. minShift is needed because many rounds
// make even negligible differences significant.
const (
	minShift     = 0.03
	alpha        = 0.05
	enoughRounds = 4
)

// A Comparison lists the changes from report A to report B.
type Comparison struct {
	Scenario string   `json:"scenario"`
	A        Side     `json:"a"`
	B        Side     `json:"b"`
	Warnings []string `json:"warnings,omitempty"`

	// Ratios are relative to the baselines of the same run, which cancels the machine's drift.
	// Values are absolute and include that drift.
	Ratios []Change `json:"ratios"`
	Values []Change `json:"values"`

	Findings []FindingChange `json:"findings,omitempty"` // single values, not judged
	OnlyIn   []string        `json:"only_in,omitempty"`  // loads that one report lacks
	// ByChance is an upper bound on the expected number of false positives.
	ByChance float64 `json:"by_chance"`
}

// A Side identifies one of the compared runs.
type Side struct {
	Started  string   `json:"started"`
	Versions Versions `json:"versions"`
	Against  *Program `json:"against,omitempty"` // see Report.Against
}

// A Change compares one value between the reports.
type Change struct {
	System  string `json:"system"`
	Against string `json:"against,omitempty"` // the baseline; empty for an absolute value
	// Added is set for a difference from Against instead of a ratio.
	Added  bool      `json:"added,omitempty"`
	Load   Load      `json:"load"`
	Metric string    `json:"metric"`
	Title  string    `json:"title"`
	Unit   string    `json:"unit,omitempty"`
	Better Direction `json:"better,omitempty"`

	A Range `json:"a"`
	B Range `json:"b"`
	// Shift is the relative change of the median, or nil if A's median is zero.
	Shift   *float64 `json:"shift,omitempty"`
	P       float64  `json:"p"` // p-value from rankSum
	Verdict Verdict  `json:"verdict"`
}

// A FindingChange holds a finding that both reports have.
type FindingChange struct {
	Name string  `json:"name"`
	Unit string  `json:"unit,omitempty"`
	A    float64 `json:"a"`
	B    float64 `json:"b"`
}

// A Verdict classifies a Change.
type Verdict string

// The verdicts.
const (
	Improved Verdict = "better"
	Worsened Verdict = "worse"
	Moved    Verdict = "moved" // changed, but neither direction is better
	Same     Verdict = "same"  // within the noise
	Unjudged Verdict = "unjudged"
)

// Compare compares two reports. They must have the same scenario and share a system and load.
func Compare(a, b *Report) (Comparison, error) {
	if a.Scenario != b.Scenario {
		return Comparison{}, fmt.Errorf("report: compare: the scenarios differ: %q and %q", a.Scenario, b.Scenario)
	}
	c := Comparison{Scenario: a.Scenario, A: a.side(), B: b.side(), Warnings: differences(a, b)}
	ofA, ofB := a.subjects(), b.subjects()
	for _, s := range ofA.order {
		if other, ok := ofB.values[s.key]; ok {
			c.add(judge(s, ofA.values[s.key], other))
		}
	}
	if len(c.Values) == 0 {
		return Comparison{}, errors.New("report: compare: the reports have no system and load in common")
	}
	c.Warnings = append(c.Warnings, c.driftWarnings()...)
	c.OnlyIn = append(onlyIn("A", a, b), onlyIn("B", b, a)...)
	for _, f := range a.Findings {
		i := slices.IndexFunc(b.Findings, func(g Finding) bool { return f.Name == g.Name && f.Unit == g.Unit })
		if i >= 0 && finite(f.Value) && finite(b.Findings[i].Value) {
			c.Findings = append(c.Findings, FindingChange{f.Name, f.Unit, f.Value, b.Findings[i].Value})
		}
	}
	return c, nil
}

func (r *Report) side() Side {
	return Side{r.Started.UTC().Format("2006-01-02 15:04 UTC"), r.Versions, r.Against}
}

func (c *Comparison) add(change Change) {
	if change.Against != "" {
		c.Ratios = append(c.Ratios, change)
	} else {
		c.Values = append(c.Values, change)
	}
	if change.Verdict != Unjudged {
		c.ByChance += chance(change.A.Rounds, change.B.Rounds)
	}
}

// chance returns the maximum false-positive rate for samples of n and m rounds.
func chance(n, m int) float64 {
	if min(n, m) >= enoughRounds {
		return alpha
	}
	return min(1, 2/mathx.Choose(n+m, n)) // in two of all orders the ranges do not overlap
}

// A key identifies a value across reports.
type key struct {
	system, against string
	added           bool
	load            Load
	metric          string
}

type subject struct {
	key
	measure measure
}

// subjects holds the comparable values of a report, in order, with one entry per round.
type subjects struct {
	order  []subject
	values map[key][]float64
}

func (r *Report) subjects() subjects {
	s := subjects{values: map[key][]float64{}}
	add := func(k key, m measure, values []float64) {
		if len(values) > 0 {
			s.order = append(s.order, subject{k, m})
			s.values[k] = values
		}
	}
	r.pairs(func(system, against string, load Load, m measure, ratios, added []float64) {
		if against == Direct {
			add(key{system, against, true, load, m.Name}, m, added)
		}
		add(key{system, against, false, load, m.Name}, m, ratios)
	})
	cells, measures := r.cells(), r.measures()
	for _, load := range r.loads() {
		for _, system := range r.systems() {
			for _, m := range measures {
				add(key{system, "", false, load, m.Name}, m, m.over(cells[cell{system, load}]))
			}
		}
	}
	return s
}

// judge compares the rounds a and b of one value.
func judge(s subject, a, b []float64) Change {
	c := Change{
		System: s.system, Against: s.against, Added: s.added, Load: s.load,
		Metric: s.metric, Title: s.measure.Title, Unit: s.measure.Unit, Better: s.measure.Better,
		A: rangeOf(a), B: rangeOf(b), P: rankSum(a, b),
	}
	if s.against != "" && !s.added {
		c.Unit = ""
	}
	if c.A.Median != 0 {
		shift := (c.B.Median - c.A.Median) / math.Abs(c.A.Median)
		c.Shift = &shift
	}
	c.Verdict = c.verdict()
	return c
}

func (c Change) verdict() Verdict {
	if c.Metric == Lost && c.Against == "" {
		return c.verdictOfLosses()
	}
	apart := c.A.Max < c.B.Min || c.B.Max < c.A.Min
	switch rounds := min(c.A.Rounds, c.B.Rounds); {
	case rounds < 2:
		return Unjudged
	case rounds >= enoughRounds:
		apart = c.P < alpha
	}
	if !apart || c.A.Median == c.B.Median || c.Shift != nil && math.Abs(*c.Shift) <= minShift {
		return Same
	}
	return c.direction()
}

// verdictOfLosses needs no statistics, because a lost send is never noise.
func (c Change) verdictOfLosses() Verdict {
	switch {
	case c.A.Max == 0 && c.B.Max > 0:
		return Worsened
	case c.A.Max > 0 && c.B.Max == 0:
		return Improved
	default:
		return Same
	}
}

func (c Change) direction() Verdict {
	up := c.B.Median > c.A.Median
	switch {
	case c.Better == Neither:
		return Moved
	case up == (c.Better == Higher):
		return Improved
	default:
		return Worsened
	}
}

func (c Change) moved() bool {
	return c.Verdict == Improved || c.Verdict == Worsened || c.Verdict == Moved
}

// rankSum returns the two-sided p-value of the Mann-Whitney U test, which assumes no particular
// distribution. Four rounds against four can reach 0.029, five against five 0.008. It doubles the
// smaller one-sided value, because with ties the distribution of U is not symmetric.
func rankSum(a, b []float64) float64 {
	less, err1 := stats.MannWhitneyUTest(a, b, stats.LocationLess)
	greater, err2 := stats.MannWhitneyUTest(b, a, stats.LocationLess)
	if err1 != nil || err2 != nil {
		return 1 // a sample is empty, or all values are equal
	}
	return min(1, 2*min(less.P, greater.P))
}
