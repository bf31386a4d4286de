package report

import (
	"fmt"
	"strings"
)

// Keys of Group.Values for the latency from send to arrival.
const (
	arrivalP50 = "arrival_p50_ms"
	arrivalP99 = "arrival_p99_ms"
)

// writeSummary writes the title and the three main results: rate, latency and CPU.
func (r *Report) writeSummary(b *strings.Builder) {
	g, ok := r.mainGroup()
	if !ok {
		b.WriteString(r.title() + "\n")
		return
	}
	latency, cpu := "not measured", "not measured"
	if p50, ok := g.Values[arrivalP50]; ok {
		latency = fmt.Sprintf("%s from send to arrival at the median, %s at p99", quantity(p50.Median, "ms"), quantity(g.Values[arrivalP99].Median, "ms"))
	}
	if us, ok := g.Values[CPU]; ok {
		cpu = number(us.Median/1000) + " cores for each 1,000 deliveries a second"
	}
	fmt.Fprintf(b, "%s: %s, %s\n\n", r.title(), g.System, g.Load)
	wrap(b, "rate", number(g.Values[DeliveredRate].Median)+" deliveries a second")
	wrap(b, "latency", latency)
	wrap(b, "CPU", cpu)
}

// mainGroup selects the group to summarise: the first load with deliveries of the system under
// test. If the loads are connection counts or batch sizes, it selects the fastest of them.
func (r *Report) mainGroup() (best Group, ok bool) {
	groups := r.Groups()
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
