package system

import (
	"bytes"
	"os"
	"runtime"
	"strings"

	"github.com/harepost/harepost/bench/internal/schedpolicy"
	"github.com/harepost/harepost/bench/report"
	"github.com/harepost/harepost/internal/memory"
)

// DescribeMachine describes this machine. Fields that it cannot determine stay empty.
func DescribeMachine(dir string) report.Machine {
	m := report.Machine{CPUs: runtime.NumCPU(), CPU: runtime.GOARCH, Filesystem: filesystem(dir), Disk: FindDisk(dir).Name}
	if info, err := os.ReadFile("/proc/cpuinfo"); err == nil {
		for line := range strings.Lines(string(info)) {
			if name, value, ok := strings.Cut(line, ":"); ok && strings.TrimSpace(name) == "model name" {
				m.CPU = strings.TrimSpace(value)
				break
			}
		}
	}
	m.MemoryBytes = uint64(memory.MachineBytes())
	if release, err := os.ReadFile("/proc/sys/kernel/osrelease"); err == nil {
		m.Kernel = "Linux " + string(bytes.TrimSpace(release))
	}
	if load, err := os.ReadFile("/proc/loadavg"); err == nil {
		m.LoadAverage, _, _ = strings.Cut(string(bytes.TrimSpace(load)), " ")
	}
	return m
}

// SetLoadPolicy sets SCHED_BATCH for this process, which generates load itself in some scenarios.
// It returns the value for report.Machine.LoadPolicy.
func SetLoadPolicy() string {
	if err := schedpolicy.SetBatch(); err != nil {
		return err.Error()
	}
	return report.BatchPolicy
}
