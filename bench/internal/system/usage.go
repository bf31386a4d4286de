package system

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"time"

	"github.com/prometheus/procfs"

	"github.com/harepost/harepost/internal/wake"
)

// Usage holds the resources that a process has used since it started.
type Usage struct {
	CPU          time.Duration // user and system, of all threads
	RSSBytes     uint64
	PeakRSSBytes uint64
}

// clockTick is the unit of the CPU times in /proc/<pid>/stat: USER_HZ, which
// Linux fixes at 100 on every architecture Go runs on.
const clockTick = time.Second / 100

func readUsage(pid int) (Usage, error) {
	p, err := procfs.NewProc(pid)
	if err != nil {
		return Usage{}, fmt.Errorf("bench: find process %d: %w", pid, err)
	}
	stat, err1 := p.Stat()
	status, err2 := p.NewStatus()
	if err := errors.Join(err1, err2); err != nil {
		return Usage{}, fmt.Errorf("bench: read the usage of process %d: %w", pid, err)
	}
	if status.VmHWM == 0 {
		return Usage{}, fmt.Errorf("bench: process %d has exited", pid)
	}
	return Usage{time.Duration(stat.UTime+stat.STime) * clockTick, status.VmRSS, status.VmHWM}, nil
}

// CPUTime returns the CPU time that a process has used.
func CPUTime(pid int) (time.Duration, error) {
	u, err := readUsage(pid)
	return u.CPU, err
}

// ChildrenRSS returns the memory of a process's children, without the pages of the program that they share.
func ChildrenRSS(pid int) (bytes uint64, err error) {
	all, err := procfs.AllProcs()
	for _, p := range all {
		if stat, err := p.Stat(); err == nil && stat.PPID == pid {
			status, _ := p.NewStatus() // it may just have exited
			bytes += status.RssAnon
		}
	}
	return bytes, err
}

// MachineCPU holds the seconds that all CPUs have spent since the machine started.
type MachineCPU struct{ Busy, Idle float64 }

// ReadMachineCPU returns the current totals.
func ReadMachineCPU() (MachineCPU, error) {
	fs, err := procfs.NewDefaultFS()
	var stat procfs.Stat
	if err == nil {
		stat, err = fs.Stat()
	}
	if err != nil {
		return MachineCPU{}, fmt.Errorf("bench: read the machine's CPU time: %w", err)
	}
	c := stat.CPUTotal
	return MachineCPU{c.User + c.Nice + c.System + c.IRQ + c.SoftIRQ + c.Steal, c.Idle + c.Iowait}, nil
}

// BusySince returns the share of the time since before in which the CPUs were not idle.
func (m MachineCPU) BusySince(before MachineCPU) float64 {
	busy := m.Busy - before.Busy
	return busy / max(busy+m.Idle-before.Idle, clockTick.Seconds())
}

// settle waits up to limit until the process has been idle for half a second, so that deferred work
// such as compaction is included in its cost.
func settle(ctx context.Context, pid int, limit time.Duration) error {
	const step = 250 * time.Millisecond
	last, err := readUsage(pid)
	idle := 0
	for waited := time.Duration(0); err == nil && waited < limit && idle < 2; waited += step {
		if err := wake.After(ctx, step); err != nil {
			return err
		}
		var u Usage
		if u, err = readUsage(pid); err != nil {
			break
		}
		if u.CPU-last.CPU <= clockTick {
			idle++
		} else {
			idle = 0
		}
		last = u
	}
	return err
}

// OpenDescriptors returns the number of open file descriptors of a process.
func OpenDescriptors(pid int) (int, error) {
	open, err := os.ReadDir("/proc/" + strconv.Itoa(pid) + "/fd")
	if err != nil {
		return 0, fmt.Errorf("bench: count file descriptors: %w", err)
	}
	return len(open), nil
}
