//go:build (amd64 || arm64) && !race

package script

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"
)

// BenchmarkEndpoints measures the processor time of a child for a job of 1 KiB, while endpoints with
// different code take turns.
func BenchmarkEndpoints(b *testing.B) {
	const statements = `w.payload = {mark: w.payload.mark, type: w.eventType, text: "Paid %d: " + w.payload.text}`
	payload := `{"mark":"0123456789abcdef","text":"` + strings.Repeat("order 7gh3 paid ", 62) + `"}`
	for _, endpoints := range []int{20, 2000} {
		b.Run(fmt.Sprint(endpoints), func(b *testing.B) {
			p, _ := newRealPool(b, 1024)
			before, n := childrenTime(), 0
			for ; b.Loop(); n++ {
				job := jobOf(fmt.Sprint(n%endpoints), fmt.Sprintf(statements, n%endpoints), payload)
				if r, err := p.runIn(&p.proven, nil, &call{job: job, limits: Limits{time.Minute, quickMemory, true}}); err != nil || r.Status != Returned {
					b.Fatalf("status %d, %v: %s", r.Status, err, r.Body)
				}
			}
			p.Close()
			b.ReportMetric(float64((childrenTime()-before).Microseconds())/float64(n), "cpu-µs/op")
		})
	}
}

// childrenTime returns the processor time of the children that have exited.
func childrenTime() time.Duration {
	var usage syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_CHILDREN, &usage) // fails only for wrong arguments
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
