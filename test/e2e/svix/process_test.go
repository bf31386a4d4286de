package svix

import (
	"fmt"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/test/svixuser"
)

// startProcess starts a standalone server as a process.
func startProcess(t *testing.T, dir string, flags ...string) *harness.Server {
	t.Helper()
	flags = slices.Concat(svixuser.CommonFlags(t), flags, []string{"--admin-token", svixuser.AdminToken})
	s, err := harness.NewServer([]string{harnesstest.Program(t)}, dir, flags...)
	must.NoError(t, err)
	must.NoError(t, s.Begin())
	t.Cleanup(func() {
		s.Kill()
		if t.Failed() {
			t.Log(s.Process.Stderr.Tail(20))
		}
	})
	must.NoError(t, s.Ready(cmdtest.Context(t)))
	return s
}

// run runs a command of the program, which must succeed.
func run(t *testing.T, args ...string) (output string) {
	t.Helper()
	out, err := exec.CommandContext(cmdtest.Context(t), harnesstest.Program(t), args...).CombinedOutput()
	if err != nil {
		t.Fatalf("harepost %s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return string(out)
}

// A load sends numbered messages to an application with three endpoints. Like a client library, it
// repeats a failed request with the same idempotency key.
type load struct {
	app       svixuser.Resource
	endpoints []svixuser.Resource
	receivers []*svixuser.Receiver
	accepted  []string // message ids by number; empty while a request has had no 202
}

func newLoad(org svixuser.Resource) *load {
	l := &load{app: org.NewApp()}
	for i := range 3 {
		l.receivers = append(l.receivers, svixuser.NewReceiver(org.T, 200))
		l.endpoints = append(l.endpoints, l.app.NewEndpoint(l.receivers[i].URL))
	}
	return l
}

func (l *load) trySend(number int) bool {
	body := fmt.Sprintf(`{"eventType":"a","payload":{"number":%d}}`, number)
	res, err := l.app.Keyed(strconv.Itoa(number)).Try("POST", "/msg", body)
	if err == nil && res.Status == 202 {
		l.accepted[number], _ = res.Object["id"].(string)
	}
	return l.accepted[number] != ""
}

// interrupt calls fault in the middle of concurrent sends. One receiver hangs until then, so the
// fault always finds messages that have reached only some of their endpoints.
func (l *load) interrupt(fault func()) {
	const senders, messages = 8, 240
	first := len(l.accepted)
	l.accepted = append(l.accepted, make([]string, messages)...)
	l.receivers[0].Respond(svixuser.Hang)
	var done atomic.Int64
	var sending sync.WaitGroup
	for sender := range senders {
		sending.Go(func() {
			for i := sender; i < messages; i += senders {
				if l.trySend(first+i) && done.Add(1) == messages/2 {
					fault()
					l.receivers[0].Respond(200)
				}
			}
		})
	}
	sending.Wait()
	must.Equal(l.app.T, "enough sends succeeded for the fault to happen", done.Load() >= messages/2, true)
}

// check repeats the failed requests. Each message must then exist once, and reach each endpoint.
func (l *load) check() {
	t := l.app.T
	t.Helper()
	want := map[string]string{}
	for number := range l.accepted {
		svixuser.WaitFor(t, "a message to be accepted", func() bool { return l.accepted[number] != "" || l.trySend(number) })
		want[l.accepted[number]] = fmt.Sprintf(`{"number":%d}`, number)
	}
	newestFirst := svixuser.Reversed(slices.Sorted(slices.Values(l.accepted)))
	l.app.CheckPaging("/msg?", newestFirst, 250)
	for i, ep := range l.endpoints {
		svixuser.WaitFor(t, "a successful attempt for each message", func() bool {
			return ep.Read("/stats").Object["success"].(float64) >= float64(len(want))
		})
		ep.CheckPaging("/msg?status=0&", newestFirst, 250)
		ep.Read("/stats").Has(`{"success":%d}`, len(want))
		secret, got := ep.Secret(), map[string]string{}
		for _, a := range l.receivers[i].Arrivals() {
			got[a.ID()] = a.SignedBy(secret).Body
		}
		must.Equal(t, "payloads by message", got, want)
	}
}
