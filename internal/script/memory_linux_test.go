// The race detector would change the size and the speed of the children.
//go:build (amd64 || arm64) && !race

package script

import (
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"runtime/debug"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/harepost/harepost/internal/memory"
)

// newRealPool returns a pool of real children in a cgroup with that limit, and a way to change it.
func newRealPool(t testing.TB, limitMiB int) (p *Pool, setLimit func(mebibytes int)) {
	before := debug.SetMemoryLimit(-1)
	root := fstest.MapFS{"proc/self/cgroup": {Data: []byte("0::/")}, "proc/self/mountinfo": {Data: []byte("1 1 0:1 / /c rw - cgroup2 none rw")}}
	budget := memory.NewBudget(memory.Options{Cgroup: memory.FindCgroup(root)})
	setLimit = func(mebibytes int) {
		root["c/memory.max"] = &fstest.MapFile{Data: fmt.Append(nil, mebibytes<<20)}
		budget.Refresh()
	}
	setLimit(limitMiB)
	p = NewPool(Options{Program: "/proc/self/exe", Children: 1, Memory: budget, Logger: slog.New(slog.DiscardHandler)})
	p.margin = 5 * time.Minute // beside other tests, a child of low priority gets little of the processor
	t.Cleanup(func() {
		p.Close()
		if reserved := budget.Division().ReservedBytes; reserved != 0 {
			t.Errorf("%d bytes are reserved after Close", reserved)
		}
		debug.SetMemoryLimit(before)
	})
	return p, setLimit
}

func jobOf(key, statements, payload string) *Job {
	return &Job{Key: key, Code: "function handler(w) {" + statements + "; return w }", Webhook: []byte(`{"transformationsParams":{}}`), Payload: []byte(payload)}
}

// procValue returns the number after a label in a file of a child's directory in /proc.
func procValue(t *testing.T, c *child, file, label string) (n int64) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/%s", c.process.Pid, file))
	if err != nil {
		t.Fatal(err)
	}
	_, rest, _ := strings.Cut(string(text), label)
	_, err = fmt.Sscan(rest, &n)
	if err != nil {
		t.Fatal(err)
	}
	return n
}

func TestScriptsThatHoardMemoryNeitherOutgrowTheirChildNorFail(t *testing.T) {
	p, _ := newRealPool(t, 1024)
	pids := map[int]bool{}
	for i := range 30 {
		job := jobOf(fmt.Sprint(i), `globalThis.kept = [0, 0, 0].map(() => new Uint8Array(1e6).fill(1))`, "{}")
		r, err := p.runIn(&p.proven, nil, &call{job: job, limits: Limits{time.Minute, quickMemory, true}})
		if err != nil || r.Status != Unchanged {
			t.Fatalf("script %d: status %d, %v", i, r.Status, err)
		}
		c := p.proven.idle[0]
		pids[c.process.Pid] = true
		if used := procValue(t, c, "status", "RssAnon:") << 10; used > quickChildBytes {
			t.Fatalf("after %d scripts the child has %d bytes", i, used)
		}
	}
	if len(pids) != 1 || p.Lost() != 0 {
		t.Errorf("the scripts took %d children, of which %d were lost", len(pids), p.Lost())
	}
}

func TestChildWithoutSpaceForAJobIsReplaced(t *testing.T) {
	p, _ := newRealPool(t, 512)
	pids := map[int]bool{}
	for range 2 {
		job := jobOf("a", `w.payload = new Uint8Array(2e7).length`, "{}")
		if r, err := p.runIn(&p.slow, nil, &call{job: job, limits: Limits{Time: time.Minute, MemoryBytes: baseMemory}}); err != nil || r.Status != Returned {
			t.Fatalf("status %d, %v", r.Status, err)
		}
		pids[p.slow.idle[0].process.Pid] = true
	}
	if len(pids) != 2 || p.Lost() != 0 {
		t.Errorf("the jobs took %d children, of which %d were lost", len(pids), p.Lost())
	}
}

// A replaced child would have to compile every script again.
func TestChildLastsWithAllTheCodeThatItKeeps(t *testing.T) {
	p, _ := newRealPool(t, 1024)
	// On a busy machine a late garbage collection can fill a child too. This child waits for each one.
	p.opts.Program = filepath.Join(t.TempDir(), "child")
	wrapper := fmt.Sprintf("#!/bin/sh\nGODEBUG=gcstoptheworld=2 exec /proc/%d/exe \"$@\"\n", os.Getpid())
	if err := os.WriteFile(p.opts.Program, []byte(wrapper), 0o700); err != nil {
		t.Fatal(err)
	}
	var noise strings.Builder
	for noise.Len() < 40_000 {
		noise.WriteString(rand.Text())
	}
	pids := map[int]bool{}
	for i := range 250 {
		statements := []string{`w.payload = (1200).toLocaleString()`, `w.payload = new Uint8Array(2e6).length`}[i%2]
		job := jobOf(fmt.Sprint(i), fmt.Sprintf("%s /* %d %s */", statements, i, &noise), `"`+noise.String()+`"`)
		if r, err := p.runIn(&p.proven, nil, &call{job: job, limits: Limits{time.Minute, quickMemory, true}}); err != nil || r.Status != Returned {
			t.Fatalf("script %d: status %d, %v", i, r.Status, err)
		}
		pids[p.proven.idle[0].process.Pid] = true
	}
	if len(pids) != 1 {
		t.Errorf("the scripts took %d children", len(pids))
	}
}

func TestLargestPayloadOfUnusualNumbersKeepsItsDigits(t *testing.T) {
	p, _ := newRealPool(t, 1024)
	payload := []byte("[")
	for i := 0; len(payload) < MaxPayloadBytes-100; i++ {
		payload = fmt.Appendf(payload, "%d,%d.10,", 1234567890123456789+i, i)
	}
	limits := Limits{Time: time.Minute, MemoryBytes: memoryFor(len(payload))}
	r, err := p.runIn(&p.slow, nil, &call{job: jobOf("a", `w.payload.pop()`, string(payload)+"0]"), limits: limits})
	if err != nil || string(r.Body) != string(payload[:len(payload)-1])+"]" || p.Lost() != 0 {
		t.Errorf("%d bytes, %v; %d children were lost", len(r.Body), err, p.Lost())
	}
}

func TestSlowChildAndItsScriptsLimitFollowTheBudget(t *testing.T) {
	p, setLimit := newRealPool(t, 4096)
	job := jobOf("a", `w.payload = [0, 0, 0, 0, 0].map(() => new ArrayBuffer(8e6)).length`, `"`+strings.Repeat("a", 1<<20)+`"`)
	r, err := p.Run(nil, job)
	if string(r.Body) != "5" {
		t.Fatalf("with a large budget: %q, %v", r.Body, err)
	}
	large := procValue(t, p.slow.idle[0], "limits", "Max data size")

	setLimit(512)
	_, err = p.Run(nil, job)
	if f, ok := errors.AsType[*Failure](err); !ok || !strings.Contains(f.Reason, "more than 32 MiB") {
		t.Errorf("with a small budget: %v", err)
	}
	if small := procValue(t, p.slow.idle[0], "limits", "Max data size"); large-small < 240<<20 {
		t.Errorf("the kernel's limit went from %d to %d", large, small)
	}
	if reserved := p.opts.Memory.(*memory.Budget).Division().ReservedBytes; reserved != slowChildBytes(0) {
		t.Errorf("%d bytes are reserved", reserved)
	}
}

// The kernel's limit must not strike before the interpreter's, which names the cause.
func TestJobsAtTheirLimitsDoNotCrashAChildOfTheirSize(t *testing.T) {
	p, _ := newRealPool(t, 512)
	for _, statements := range []string{
		`(function again() { again() })()`,
		`(function again() { [0].map(again) })()`,
		`JSON.parse("[".repeat(1e5))`,
		`eval("(".repeat(1e5))`,
		`w.rawPayload = "x".repeat(7e6)`,
		`w.rawPayload = "x".repeat(15e6)`,
		`for (const all = []; ;) all.push("x".repeat(2e4) + all.length)`,
	} {
		for c, bytes := range map[*class]int{&p.trial: quickMemory, &p.slow: baseMemory} {
			if _, err := p.runIn(c, nil, &call{job: jobOf("", statements, "{}"), code: 1, limits: Limits{Time: timePerMiB, MemoryBytes: bytes}}); err != nil {
				t.Errorf("%s in %d bytes: %v", statements, bytes, err)
			}
		}
	}
}

func TestLargestPayloadOfSmallObjectsIsTransformed(t *testing.T) {
	p, _ := newRealPool(t, 1024)
	const item = `{"id":123456,"name":"a customer"},`
	r, err := p.Run(nil, jobOf("a", `w.payload.pop()`, "["+strings.Repeat(item, MaxPayloadBytes/len(item)-1)+"0]"))
	if err != nil || len(r.Body) < MaxPayloadBytes-100 || p.Lost() != 0 {
		t.Errorf("%d bytes, %v; %d children were lost", len(r.Body), err, p.Lost())
	}
}
