package report

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"github.com/harepost/harepost/internal/phrase"
)

const (
	// quietLoad is the load average above which the machine counts as busy.
	quietLoad = 0.5
	// nearCeiling is the share of the generator's maximum rate above which it affects results.
	nearCeiling = 0.7
	// fewRounds is the minimum number of rounds for a meaningful range.
	fewRounds = 3
	// lateMS is the lag above which an open loop has missed its schedule.
	lateMS = 100
	// maxRemarks bounds the number of rounds that get a remark.
	maxRemarks = 20
)

// inMemory are the file systems whose sync costs nothing.
var inMemory = map[string]bool{"tmpfs": true, "ramfs": true}

// Warnings returns reasons to distrust the results, the most serious first.
func (r *Report) Warnings() []string {
	out := r.lossWarnings()
	if r.Incomplete != "" {
		out = append(out, "THE RUN IS INCOMPLETE: "+r.Incomplete)
	}
	out = append(out, r.loadWarnings()...)
	if len(r.Rounds) == 0 {
		out = append(out, "nothing was measured")
	}
	if strangers := r.total(Strangers); strangers > 0 {
		out = append(out, quantity(strangers, "")+" requests matched no send: check that no other program uses the receiver's port")
	}
	if inMemory[r.Machine.Filesystem] {
		out = append(out, "the data directories are in memory, where syncs are free: set --dir to a directory on a disk")
	}
	if load, err := strconv.ParseFloat(r.Machine.LoadAverage, 64); err == nil && load > quietLoad {
		out = append(out, fmt.Sprintf("the load average before the run was %s: repeat it on an idle machine", r.Machine.LoadAverage))
	}
	if p := r.Machine.LoadPolicy; p != "" && p != BatchPolicy {
		out = append(out, fmt.Sprintf("generator and receiver could not run as %s, so they preempt the measured system and lower its results: %s", BatchPolicy, p))
	}
	if r.Against != nil && r.Against.Versions == r.Versions {
		out = append(out, "the engine and the --against build have the same version: if they are the same build, their ratio is noise")
	}
	out = append(out, r.ceilingWarnings()...)
	if _, late := bounds(measure{Metric: Metric{Name: GeneratorLateMax}}.over(r.Rounds)); late > lateMS {
		out = append(out, fmt.Sprintf("the generator was up to %s behind its schedule: lower the rate or use an idle machine", quantity(late, "ms")))
	}
	if r.Quick {
		out = append(out, "--quick is a smoke test: run without it for reliable figures")
	} else if n := r.fewestRounds(); n > 0 && n < fewRounds {
		out = append(out, fmt.Sprintf("only %s of some systems: use --rounds 3 or more to estimate the noise", phrase.Plural(n, "round", "rounds")))
	}
	return out
}

// losses counts the accepted sends that did not arrive. Where a server was asked about them, all count
// as missing, and only the unknown sends as lost.
func (r *Report) losses() (lost, missing float64) {
	for _, round := range r.Rounds {
		if round.ExplainsMissing() {
			missing += round.Values[Lost]
			lost += round.Values[MissingUnknown]
		} else if finite(round.Values[Lost]) {
			lost += round.Values[Lost]
		}
	}
	return lost, missing
}

// lossWarnings warns of the accepted sends that did not arrive.
func (r *Report) lossWarnings() (out []string) {
	lost, missing := r.losses()
	pending, failed, unknown := r.total(MissingPending), r.total(MissingFailed), r.total(MissingUnknown)
	asked := pending + failed + unknown
	if lost > 0 {
		count := quantity(lost, "")
		if asked < missing {
			count = "at least " + count
		}
		out = append(out, "ACKNOWLEDGED SENDS LOST: "+count)
	}
	switch {
	case asked > 0:
		out = append(out, fmt.Sprintf("%s acknowledged sends did not arrive. The server was asked about %s: %s pending, %s failed, %s unknown",
			quantity(missing, ""), quantity(asked, ""), quantity(pending, ""), quantity(failed, ""), quantity(unknown, "")))
	case missing > 0:
		out = append(out, quantity(missing, "")+" acknowledged sends did not arrive, and the server could not be asked whether they are lost")
	}
	return out
}

// ExplainsMissing reports whether the benchmark has tried to ask the server about missing sends.
func (round Round) ExplainsMissing() bool {
	_, ok := round.Values[MissingUnknown]
	return ok
}

// ceilingWarnings warns of each system, except Direct, that came near the generator's limit.
func (r *Report) ceilingWarnings() []string {
	nearest := map[string]float64{}
	for _, g := range r.Groups() {
		nearest[g.System] = max(nearest[g.System], r.ceilingShare(g.Load, g.Values[AcceptedRate].Median))
	}
	var out []string
	for _, system := range r.systems() {
		if share := nearest[system]; system != Direct && share > nearCeiling {
			out = append(out, fmt.Sprintf("%s reached %.0f %% of the generator's maximum rate: the generator may be the bottleneck", system, 100*share))
		}
	}
	return out
}

// ceilingShare returns a rate of sends as a share of the generator's maximum, or 0 if that is unknown.
func (r *Report) ceilingShare(l Load, rate float64) float64 {
	if r.Ceiling == nil || r.Ceiling.RequestsPerSecond <= 0 {
		return 0
	}
	if l.Axis == "batch" && l.Value > 1 {
		rate /= l.Value // the ceiling counts requests
	}
	return rate / r.Ceiling.RequestsPerSecond
}

// remarks describes the rounds that had losses, refusals, failures or unexpected arrivals.
func (r *Report) remarks() []string {
	var out []string
	count := 0
	for _, round := range r.Rounds {
		text := round.remark()
		if text == "" {
			continue
		}
		count++
		if count <= maxRemarks {
			out = append(out, text)
		}
	}
	if count > maxRemarks {
		out = append(out, fmt.Sprintf("and %s more", phrase.Plural(count-maxRemarks, "round", "rounds")))
	}
	return out
}

func (round Round) remark() string {
	var parts []string
	if round.Incomplete {
		parts = append(parts, "ended early")
	}
	add := func(name, words string) {
		if v := round.Values[name]; v > 0 {
			parts = append(parts, quantity(v, "")+" "+words)
		}
	}
	if round.ExplainsMissing() {
		add(Lost, "missing ("+cmp.Or(round.MissingCause, "the server has recorded no failure")+")")
	} else {
		add(Lost, "LOST")
	}
	add(UnderWay, "still under way")
	add(FailedAtReceiver, "failed permanently at the receiver")
	add(Refused, "refused"+refusalStatuses(round.Values[Refused429], round.Values[Refused503]))
	add(Failed, "failed and not accepted")
	add(Duplicates, "duplicates")
	add(Unacknowledged, "arrived without a 202")
	add(Strangers, "unknown requests")
	if round.FirstFailure != "" || round.Values[Failed] > 0 {
		parts = append(parts, "first failure: "+cmp.Or(round.FirstFailure, "no reason known"))
	}
	if len(parts) == 0 {
		return ""
	}
	return fmt.Sprintf("%s, %s, round %d: %s", round.System, round.Load, round.Number, strings.Join(parts, ", "))
}

func (r *Report) total(name string) (sum float64) {
	for _, round := range r.Rounds {
		if v := round.Values[name]; finite(v) {
			sum += v
		}
	}
	return sum
}

// fewestRounds returns the smallest number of rounds in any group.
func (r *Report) fewestRounds() int {
	fewest := 0
	for _, rounds := range r.cells() {
		if fewest == 0 || len(rounds) < fewest {
			fewest = len(rounds)
		}
	}
	return fewest
}
