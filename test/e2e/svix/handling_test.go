package svix

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/procfs"

	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/test/svixuser"
)

const wrappingScript = `{"enabled":true,"code":"function handler(w) { w.payload = [w.payload.n]; return w }"}`

func TestEndpointKeepsOrderFilterAndScriptWhenLeaderIsKilled(t *testing.T) {
	t.Parallel()
	c := startCluster(t, harnesstest.Program(t), svixuser.Retries("none"), svixuser.EncryptionFlag(t), "--svix-timeout=2m")
	app, ep, r := svixuser.Subscribe(c.org(c.Nodes[0]), svixuser.Hang)
	ep.Put("/filter", `{"filter":{"data":{"n":{"$neq":3}}}}`).Is(204)
	ep.Patch("/transformation", wrappingScript).Is(204)
	ep.Put("/order", `{"ordered":true}`).Is(204)

	for n := range 6 {
		app.Keyed(fmt.Sprint(n)).Post("/msg", `{"eventType":"a","payload":{"n":%d}}`, n).Is(202)
	}
	r.Await(1)
	leader, followers := c.roles()
	r.Respond(200)
	leader.Kill()
	r.Await(6)
	var bodies []string
	for _, a := range r.Arrivals() {
		bodies = append(bodies, a.Body)
	}
	must.Equal(t, "bodies", bodies, strings.Fields("[0] [0] [1] [2] [4] [5]"))
	ep.Via(followers[0].Address).AwaitAttempts(5).Items()[0].Field("request").Has(`{"body":"[5]"}`)
	must.NoError(t, c.Start(cmdtest.Context(t)))
	c.stopAndCheck()
}

// childrenOf returns the running children of a process.
func childrenOf(t *testing.T, pid int) procfs.Procs {
	all, err := procfs.AllProcs()
	if err != nil {
		harnesstest.Missing(t, "needs /proc: %v", err)
	}
	return slices.DeleteFunc(all, func(p procfs.Proc) bool {
		stat, err := p.Stat()
		return err != nil || stat.PPID != pid || stat.State == "Z"
	})
}

func TestProcessesForScriptsAreConfinedReplacedAndEndWithTheServer(t *testing.T) {
	t.Parallel()
	s := startProcess(t, t.TempDir(), svixuser.Retries("none"))
	app, ep, r := svixuser.Subscribe(svixuser.DefaultOrg(t, s.Address), 200)
	app.Deliver("a")
	must.Equal(t, "processes before the first script", len(childrenOf(t, s.Process.PID())), 0)
	ep.Patch("/transformation", wrappingScript).Is(204)
	var children procfs.Procs
	for round := range 2 {
		for _, child := range children {
			process, err := os.FindProcess(child.PID)
			must.NoError(t, err)
			must.NoError(t, process.Kill())
		}
		for n := range 3 {
			app.Send("a")
			must.Equal(t, "body", r.Await(2+3*round+n).Body, "[null]")
		}
		children = childrenOf(t, s.Process.PID())
	}
	must.Equal(t, "a process runs", len(children) > 0, true)
	for _, child := range children {
		environment, _ := os.ReadFile(fmt.Sprintf("/proc/%d/environ", child.PID))
		status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", child.PID))
		files, _ := child.FileDescriptorTargets()
		files = slices.DeleteFunc(files, func(f string) bool { return !strings.HasPrefix(f, "socket:") && !strings.HasPrefix(f, s.DataDir) })
		must.Equal(t, "environment, sockets and files, seccomp", []any{string(environment), len(files), strings.Contains(string(status), "Seccomp:\t2")}, []any{"", 0, true})
	}
	s.Kill()
	svixuser.WaitFor(t, "the processes to exit", func() bool {
		return !slices.ContainsFunc(children, func(p procfs.Proc) bool { stat, err := p.Stat(); return err == nil && stat.State != "Z" })
	})
}

func TestExpiringCertificateIsAnEventAndAMetric(t *testing.T) {
	t.Parallel()
	events := svixuser.NewReceiver(t, 200)
	s := startProcess(t, t.TempDir(), "--events-url", events.URL)
	org := svixuser.DefaultOrg(t, s.Address)
	ep := org.NewApp().NewEndpoint(svixuser.UnusedURL)
	ep.Put("/mtls", `{"identity":%q}`, cmdtest.NewAuthority(t).Identity("a", time.Now().Add(72*time.Hour))).Is(204)
	events.Await(1).JSON().Has(`{"type":"certificate.expiring"}`).Field("customer").Field("endpoint").Has(`{"id":%q}`, ep.ID)
	must.Equal(t, "expiring", org.Metric("harepost_certificates_expiring"), 1)
	org.Admin().Read("/metrics").Mentions(`holder="` + ep.ID + `",owner="customer"} 259`)
}
