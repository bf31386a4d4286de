package svix

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/prometheus/procfs"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/test/svixuser"
)

// startScripted starts a server that makes one attempt for each message, and returns its organization.
func startScripted(t *testing.T, flags ...string) (*harness.Server, svixuser.Resource) {
	s := startProcess(t, filepath.Join(t.TempDir(), "data"), append(flags, svixuser.Retries("none"), "--svix-jwt-secret", svixuser.JWTSecret)...)
	return s, svixuser.DefaultOrg(t, s.Address)
}

func setScript(ep svixuser.Resource, statements string) {
	ep.T.Helper()
	ep.Patch("/transformation", `{"enabled":true,"code":%q}`, "function handler(w) {"+statements+"; return w }").Is(204)
}

// procFile returns a file of a process, or "" if that has exited.
func procFile(pid int, name string) string {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/%s", pid, name))
	return string(text)
}

func TestKilledProcessesForScriptsCostNoAttempt(t *testing.T) {
	t.Setenv("GOMEMLIMIT", "900MiB")
	s, org := startScripted(t, "--memory-budget-bytes=1GiB", "--script-processes=1")
	must.Equal(t, "Go's limit without children", org.Metric("go_memlimit_bytes"), 900<<20)
	app, ep, r := svixuser.Subscribe(org, 200)
	setScript(ep, `for (const end = Date.now() + (w.payload.ms ?? 0); Date.now() < end;); w.payload = "changed"`)
	large := fmt.Sprintf(`{"eventType":"a","payload":{"ms":900,"text":%q}}`, strings.Repeat("a", 950_000))
	for n := 1; n <= 2; n++ { // on trial, and then proven
		app.Send("a")
		r.Await(n)
	}
	app.Post("/msg", "%s", large).Is(202)
	var children procfs.Procs
	svixuser.WaitFor(t, "a slow child beside an idle one", func() bool {
		children = childrenOf(t, s.Process.PID())
		slow := false
		for _, child := range children {
			slow = slow || strings.Contains(procFile(child.PID, "cmdline"), "low-priority") && strings.Contains(procFile(child.PID, "status"), "Seccomp:\t2")
		}
		return slow && len(children) >= 2
	})
	reserved := org.Metric("harepost_memory_children_bytes")
	if limit := org.Metric("go_memlimit_bytes"); reserved < 160<<20 || limit+reserved > 0.91*org.Metric("harepost_memory_budget_bytes") {
		t.Errorf("Go's limit is %.0f, and the children may use %.0f", limit, reserved)
	}
	for _, child := range children {
		must.Equal(t, "a child's score", procFile(child.PID, "oom_score_adj"), "1000\n")
		must.Equal(t, "it has inherited GOMEMLIMIT", strings.Contains(procFile(child.PID, "environ"), "GOMEMLIMIT"), false)
		must.NoError(t, syscall.Kill(child.PID, syscall.SIGKILL))
	}

	must.Equal(t, "the interrupted message", r.Await(3).Body, `"changed"`)
	app.Send("a")
	must.Equal(t, "the next message", r.Await(4).Body, `"changed"`)
	// No message waits for the end of an idle child.
	lost := func() int { return int(org.Metric("harepost_script_processes_lost_total")) }
	svixuser.WaitFor(t, "the lost processes", func() bool { return lost() >= len(children) })
	must.Equal(t, "lost processes", lost(), len(children))
	for _, want := range []string{"signal: killed", `"memory budget"`} {
		cmdtest.Eventually(t, want, s.Process.Stderr.String)
	}
}

// proportionalBytes returns the memory of a process, with its part of the pages that it shares.
func proportionalBytes(pid int) (bytes int64) {
	_, rest, _ := strings.Cut(procFile(pid, "smaps_rollup"), "\nPss:")
	_, _ = fmt.Sscan(rest, &bytes) // 0 for a process that has exited
	return bytes << 10
}

func TestHostileScriptsStayWithinTheBudget(t *testing.T) {
	const budget, apps = 512 << 20, 48
	t.Setenv("GOMAXPROCS", "8") // for as many processes as a large machine has
	s, org := startScripted(t, "--memory-budget-bytes="+strconv.Itoa(budget))
	hostile := []string{
		`globalThis.kept ??= [0, 0, 0].map(() => new Uint8Array(1e6).fill(1))`,
		`for (const all = []; ;) all.push(new Uint8Array(1e6).fill(1))`,
		`for (let size = 3e4; size < 3e7; size *= 4) try { for (const all = []; ;) all.push(new Uint8Array(size).fill(1)) } catch {}`,
		`w.rawPayload = "x".repeat(15e6)`,
		`(function again() { again() })()`,
		`globalThis.kept ??= "x".repeat(3e6)`,
	}
	var all []svixuser.Resource
	for i := range apps {
		app, ep, _ := svixuser.Subscribe(org, 200)
		setScript(ep, hostile[i%len(hostile)])
		all = append(all, app)
	}
	var peak, childrenPeak int64
	var sampling sync.WaitGroup
	done := make(chan struct{})
	sampling.Go(func() {
		for tick := time.Tick(5 * time.Millisecond); ; {
			var children int64
			for _, child := range childrenOf(t, s.Process.PID()) {
				if strings.Contains(procFile(child.PID, "cmdline"), "script-worker") { // until then it shows the server's memory
					children += proportionalBytes(child.PID)
				}
			}
			peak, childrenPeak = max(peak, children+proportionalBytes(s.Process.PID())), max(childrenPeak, children)
			select {
			case <-tick:
			case <-done:
				return
			}
		}
	})
	stopSampling := sync.OnceFunc(func() { close(done); sampling.Wait() })
	defer stopSampling()
	for _, size := range []int{1, 1, 200_000} {
		for _, app := range all[:apps/min(size, 8)] {
			app.Post("/msg", `{"eventType":"a","payload":{"text":%q}}`, strings.Repeat("a", size)).Is(202)
		}
	}
	app, ep, r := svixuser.Subscribe(org, 200)
	setScript(ep, `w.payload = "changed"`)
	app.Send("a")
	must.Equal(t, "an ordinary script's result", r.Await(1).Body, `"changed"`)
	svixuser.WaitFor(t, "the hostile scripts", func() bool { return org.Metric("harepost_attempts_in_flight") == 0 })
	stopSampling()
	t.Logf("at most %d MiB, and %d MiB in the children", peak>>20, childrenPeak>>20)
	if peak > budget || childrenPeak > budget/16*7 || childrenPeak < 32<<20 {
		t.Errorf("that is outside the budget of %d MiB, or too little for these scripts", budget>>20)
	}
	must.Equal(t, "processes", org.Metric("harepost_script_processes_max"), 3)
}
