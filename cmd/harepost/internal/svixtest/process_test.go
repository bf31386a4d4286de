package svixtest

import (
	"fmt"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/harepost/harepost/internal/harness"
	"github.com/harepost/harepost/internal/harness/harnesstest"
)

// startProcess starts a standalone server as a process.
func startProcess(t *testing.T, dir string, flags ...string) *harness.Server {
	t.Helper()
	flags = slices.Concat(commonFlags(t), flags, []string{"--admin-token", adminToken})
	s, err := harness.NewServer([]string{harnesstest.Program(t)}, dir, flags...)
	must(t, err)
	must(t, s.Begin())
	t.Cleanup(func() {
		s.Kill()
		if t.Failed() {
			t.Log(s.Process.Stderr.Tail(20))
		}
	})
	must(t, s.Ready(bounded(t)))
	return s
}

// defaultOrg returns the default organization, with a token that the server has signed.
func defaultOrg(t *testing.T, address string) resource {
	t.Helper()
	org := apiAt(t, address, "")
	org.retry503 = true
	return org.as(org.admin().post("/v1/svix/token", `{}`).text("token"))
}

// run runs a command of the program, which must succeed.
func run(t *testing.T, args ...string) {
	t.Helper()
	if out, err := exec.CommandContext(bounded(t), harnesstest.Program(t), args...).CombinedOutput(); err != nil {
		t.Fatalf("harepost %s: %v\n%s", strings.Join(args, " "), err, out)
	}
}

// A load sends numbered messages to an application with three endpoints. Like a client library, it
// repeats a failed request with the same idempotency key.
type load struct {
	app       resource
	endpoints []resource
	receivers []*receiver
	accepted  []string // message ids by number; empty while a request has had no 202
}

func newLoad(org resource) *load {
	l := &load{app: org.newApp()}
	for i := range 3 {
		l.receivers = append(l.receivers, newReceiver(org.t, 200))
		l.endpoints = append(l.endpoints, l.app.newEndpoint(l.receivers[i].url))
	}
	return l
}

func (l *load) trySend(number int) bool {
	body := fmt.Sprintf(`{"eventType":"a","payload":{"number":%d}}`, number)
	res, err := l.app.keyed(strconv.Itoa(number)).try("POST", "/msg", body)
	if err == nil && res.status == 202 {
		l.accepted[number], _ = res.object["id"].(string)
	}
	return l.accepted[number] != ""
}

// interrupt calls fault in the middle of concurrent sends. One receiver hangs until then, so the
// fault always finds messages that have reached only some of their endpoints.
func (l *load) interrupt(fault func()) {
	const senders, messages = 8, 240
	first := len(l.accepted)
	l.accepted = append(l.accepted, make([]string, messages)...)
	l.receivers[0].respond(hang)
	var done atomic.Int64
	var sending sync.WaitGroup
	for sender := range senders {
		sending.Go(func() {
			for i := sender; i < messages; i += senders {
				if l.trySend(first+i) && done.Add(1) == messages/2 {
					fault()
					l.receivers[0].respond(200)
				}
			}
		})
	}
	sending.Wait()
	equal(l.app.t, "enough sends succeeded for the fault to happen", done.Load() >= messages/2, true)
}

// check repeats the failed requests. Each message must then exist once, and reach each endpoint.
func (l *load) check() {
	t := l.app.t
	t.Helper()
	want := map[string]string{}
	for number := range l.accepted {
		waitFor(t, "a message to be accepted", func() bool { return l.accepted[number] != "" || l.trySend(number) })
		want[l.accepted[number]] = fmt.Sprintf(`{"number":%d}`, number)
	}
	newestFirst := reversed(slices.Sorted(slices.Values(l.accepted)))
	l.app.checkPaging("/msg?", newestFirst, 250)
	for i, ep := range l.endpoints {
		waitFor(t, "a successful attempt for each message", func() bool {
			return ep.read("/stats").object["success"].(float64) >= float64(len(want))
		})
		ep.checkPaging("/msg?status=0&", newestFirst, 250)
		ep.read("/stats").has(`{"success":%d}`, len(want))
		secret, got := ep.secret(), map[string]string{}
		for _, a := range l.receivers[i].arrivals() {
			got[a.id()] = a.signedBy(secret).body
		}
		equal(t, "payloads by message", got, want)
	}
}
