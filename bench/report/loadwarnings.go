package report

import (
	"fmt"
	"slices"
)

const (
	// reachedShare is the share of an open loop's rate from which the rate counts as reached.
	reachedShare = 0.95
	// minShortfall is the number of sends by which the two ends of a short round can lower its count.
	minShortfall = 5
	// A time without a 202 gets a warning from longPauseMS on, or from shortPauseMS on if requests have failed.
	shortPauseMS, longPauseMS = 200, 1000
)

// loadWarnings warns where a system did not get or take the load that was asked for.
func (r *Report) loadWarnings() (out []string) {
	cells := r.cells()
	for _, c := range distinct(r.Rounds, func(round Round) cell { return cell{round.System, round.Load} }) {
		part := Report{Rounds: cells[c], Ceiling: r.Ceiling}
		var texts []string
		for _, round := range part.Rounds {
			texts = append(texts, round.pauseWarning())
		}
		if !slices.ContainsFunc(part.Rounds, func(round Round) bool { return round.Overload }) {
			texts = append(texts, part.rateWarning(c.Load), part.refusalWarning())
		}
		if part.mean(LimitedShare) > 50 {
			texts = append(texts, "the limit on attempts to one destination has capped the rate: spread the load with a higher --hosts")
		}
		for _, text := range texts {
			if text != "" {
				out = append(out, fmt.Sprintf("%s, %s: %s", c.System, c.Load, text))
			}
		}
	}
	return out
}

// pauseWarning describes an outage of the server at --url, or returns "".
func (round Round) pauseWarning() string {
	v := round.Values
	isLong := v[LongestPause] >= longPauseMS && !round.Overload
	isOutage := v[FailedConnections] > 0 || v[Failed] > 0 && v[LongestPause] >= shortPauseMS
	if v[LongestPause] == 0 || !isLong && !isOutage {
		return ""
	}
	arrivals := "every accepted send has arrived"
	if n := v[Lost] + v[UnderWay] + v[FailedAtReceiver]; n > 0 {
		arrivals = quantity(n, "") + " of the accepted sends have not arrived"
	}
	return fmt.Sprintf("in round %d, nothing was accepted for %s; %s", round.Number, quantity(v[LongestPause], "ms"), arrivals)
}

// rateWarning describes an open loop that has missed its rate, or returns "".
func (r *Report) rateWarning(l Load) string {
	asked, reached := r.mean(AskedRate), r.mean(AcceptedRate)
	sends := r.mean(Accepted) + r.mean(Refused) + r.mean(Failed)
	if reached >= reachedShare*asked || (1-reached/asked)*sends <= minShortfall {
		return ""
	}
	text := fmt.Sprintf("only %s of the %s sends a second that were asked for were accepted", number(reached), number(asked))
	switch busy := r.mean(BusyShare); {
	case r.mean(GeneratorLateMax) > lateMS || r.ceilingShare(l, asked) > 1:
		text += "; the generator is the limit: give it a CPU or a machine of its own"
	case busy > 50:
		text += fmt.Sprintf("; %.0f %% waited for a free connection, which counts as latency: raise --connections, unless the server is saturated", busy)
	}
	return text
}

func (r *Report) refusalWarning() string {
	statuses := refusalStatuses(r.total(Refused429), r.total(Refused503))
	if statuses == "" {
		return ""
	}
	return quantity(r.total(Refused), "") + " of the sends were refused" + statuses
}

// refusalStatuses returns the words that follow "refused", or "" if no status is known.
func refusalStatuses(with429, with503 float64) string {
	switch {
	case with429 > 0 && with503 > 0:
		return fmt.Sprintf(" (%s with 429, %s with 503)", quantity(with429, ""), quantity(with503, ""))
	case with429 > 0:
		return " with 429"
	case with503 > 0:
		return " with 503"
	}
	return ""
}

func (r *Report) mean(name string) float64 { return r.total(name) / float64(len(r.Rounds)) }
