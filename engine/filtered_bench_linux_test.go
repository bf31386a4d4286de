package engine

import (
	"fmt"
	"testing"
)

// BenchmarkFilteredConditions measures the CPU time of the conditions of an application whose
// endpoints all have a filter. Either the filters drop all messages, or each has passed one of its own.
//
//	make microbench PKG=./engine BENCH=FilteredConditions COUNT=1 TESTFLAGS='-benchtime 10x'
func BenchmarkFilteredConditions(b *testing.B) {
	for _, endpoints := range []int{100, 1000} {
		measure := func(name string, first, last int) {
			b.Run(fmt.Sprint(name, "/endpoints=", endpoints), func(b *testing.B) {
				survey := newFilteringShop(b, endpoints, first, last)
				before := processTime(b)
				for b.Loop() {
					survey()
				}
				b.ReportMetric((processTime(b)-before).Seconds()*1000/float64(b.N), "cpu-ms/op")
			})
		}
		measure("dropped", -100, -1)
		measure("passed", 0, endpoints-1)
	}
}
