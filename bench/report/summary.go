package report

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// latencyTitles has the latencies of the summary, each with the words that follow "latency".
var latencyTitles = map[string]string{"answer": "to the 202", "arrival": "to the arrival"}

var answerLatency = regexp.MustCompile(`\banswer (latency|max|p[\d.]+)`)

// displayName rewords a name with "answer", which is the JSON's name for the latency to the 202.
func displayName(name string) string { return answerLatency.ReplaceAllString(name, "$1 to the 202") }

// summary returns the title and the main results, with which both the text and the page begin.
func (r *Report) summary() (title string, cards []card) {
	g, ok := r.mainGroup()
	if !ok {
		return r.title(), nil
	}
	if rate, ok := g.Values[AcceptedRate]; ok {
		cards = append(cards, card{"accepted", number(rate.Median), "sends accepted a second"})
	}
	cards = append(cards, card{"delivered", number(g.Values[DeliveredRate].Median), "deliveries a second"})
	for _, name := range r.latencyNames() {
		at := func(percent float64) string { return quantity(g.Values[percentile(name, percent).Name].Median, "ms") }
		if words, ok := latencyTitles[name]; ok && g.Values[percentile(name, 99).Name].Max > 0 {
			cards = append(cards, card{"latency " + words, at(99), fmt.Sprintf("at p99; p50 %s, p99.9 %s, max %s", at(50), at(99.9), at(100))})
		}
	}
	lost, _ := r.losses()
	detail := "of the accepted sends, in the whole run"
	if rest := r.total(Lost) - lost + r.total(UnderWay); rest > 0 {
		detail += "; " + quantity(rest, "") + " others had not arrived at its end"
	}
	cards = append(cards, card{"lost", quantity(lost, ""), detail})
	if us, ok := g.Values[CPU]; ok {
		cards = append(cards, card{"CPU", number(us.Median / 1000), "cores for each 1,000 deliveries a second"})
	}
	return fmt.Sprintf("%s: %s, %s", r.title(), g.System, g.Load), cards
}

func (r *Report) writeSummary(b *strings.Builder) {
	title, cards := r.summary()
	b.WriteString(title + "\n")
	for i, c := range cards {
		if i == 0 {
			b.WriteByte('\n')
		}
		label, rest, _ := strings.Cut(c.Name, " ") // the column of labels fits one word
		wrap(b, label, c.Value+" "+rest+" "+c.Detail)
	}
}

// explainSystems returns a line about each system in the report.
func (r *Report) explainSystems() []fact {
	return slices.DeleteFunc([]fact{
		{Engine, "one Harepost server, which the benchmark has started"},
		{Cluster, "three Harepost nodes on this machine"},
		{Server, "the running server at --url"},
		{Against, "a baseline: the other build of Harepost, from --against"},
		{LogOnly, "a baseline that only syncs each request to a file and forwards it: the least that a durable system does"},
		{Forwarder, "a baseline that forwards each request and stores nothing: the cost of HTTP alone"},
		{Direct, "a baseline without a server: the generator posts straight to the receiver"},
	}, func(f fact) bool { return !slices.Contains(r.systems(), f.Name) })
}

// mainGroup selects the group to summarise: the first load with deliveries of the system under
// test. If the loads are connection counts or batch sizes, it selects the fastest of them.
func (r *Report) mainGroup() (best Group, ok bool) {
	groups := r.shownGroups()
	for _, system := range append([]string{Cluster, Engine, Server}, r.systems()...) {
		for _, g := range groups {
			rate, measured := g.Values[DeliveredRate]
			sweep := g.Load.Axis == best.Load.Axis && (g.Load.Axis == "connections" || g.Load.Axis == "batch")
			isFaster := sweep && rate.Median > best.Values[DeliveredRate].Median
			if measured && g.System == system && (!ok || isFaster) {
				best, ok = g, true
			}
		}
		if ok {
			break
		}
	}
	return best, ok
}
