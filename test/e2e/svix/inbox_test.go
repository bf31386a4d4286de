package svix

import (
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/test/svixuser"
)

const providerSecret = "secret of the provider"

var inboxRetries = svixuser.Retries(strings.Repeat("200ms,", 11) + "200ms")

// An inboxLedger sends numbered events to an inbox, and records the message that each 200 has named.
type inboxLedger struct {
	svixuser.Inbox
	ep      svixuser.Resource
	handler *svixuser.Receiver
	via     []string // the addresses that get the requests
	events  int

	mu       sync.Mutex       // guards messages
	messages map[int][]string // by event
}

// newInboxLedger creates its inbox through the first address.
func newInboxLedger(t *testing.T, via ...string) *inboxLedger {
	org := svixuser.DefaultOrg(t, via[0])
	org = org.As(org.Admin().Post("/v1/accounts", `{"name":"Shop","trusted":true}`).Is(201).Text("api_key"))
	in, r := org.NewInbox("github", svixuser.Member("secret", providerSecret)), svixuser.NewReceiver(t, 200)
	return &inboxLedger{Inbox: in, ep: in.NewEndpoint(r.URL), handler: r, via: via, messages: map[int][]string{}}
}

// try sends an event through the address of a provider, and reports whether it got a 200.
func (l *inboxLedger) try(provider, event int) bool {
	body := fmt.Sprint("event=", event)
	res, err := l.Public.Via(l.via[provider%len(l.via)]).Try("POST", "", body, svixuser.GitHubHeaders(providerSecret, strconv.Itoa(event), body)...)
	if err != nil || res.Status != 200 {
		return false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.messages[event] = append(l.messages[event], res.Header.Get("X-Harepost-Message"))
	return true
}

// interrupt calls fault in the middle of concurrent requests, of which two have each key. The handler
// hangs until then, and fails a few times afterwards.
func (l *inboxLedger) interrupt(fault func()) {
	const pairs, events = 4, 100
	l.handler.Respond(svixuser.Hang)
	var done atomic.Int64
	var sending sync.WaitGroup
	for provider := range 2 * pairs {
		sending.Go(func() {
			for i := provider / 2; i < events; i += pairs {
				if l.try(provider, l.events+i) && done.Add(1) == events {
					fault()
					l.handler.Respond(svixuser.Disconnect, 500, 200, 500, 200)
				}
			}
		})
	}
	sending.Wait()
	l.events += events
	must.Equal(l.T, "enough requests succeeded for the fault to happen", done.Load() >= events, true)
}

// check sends each event again. All of its responses must then name one message, which has arrived.
func (l *inboxLedger) check() {
	t, want := l.T, map[string]string{}
	t.Helper()
	for event := range l.events {
		svixuser.WaitFor(t, "a 200 for each event", func() bool { return l.try(event, event) })
		ids := l.messages[event]
		must.Equal(t, fmt.Sprint("messages of event ", event), slices.Compact(slices.Clone(ids)), ids[:1])
		want[ids[0]] = fmt.Sprint("event=", event)
	}
	svixuser.WaitFor(t, "a successful attempt for each event", func() bool {
		return l.ep.Read("/stats").Object["success"].(float64) >= float64(l.events)
	})
	l.Read("/msg?limit=250").Count(l.events)
	secret, got := l.ep.Secret(), map[string]string{}
	for _, a := range l.handler.Arrivals() {
		got[a.ID()] = a.SignedBy(secret).SignedAsGitHub(providerSecret).Body
	}
	must.Equal(t, "bodies by message", got, want)
}

// A request that got a 2xx arrives, and a repeated key makes no second message.
func TestInboxLosesAndRepeatsNothingThroughKills(t *testing.T) {
	t.Parallel()
	s := startProcess(t, filepath.Join(t.TempDir(), "data"), inboxRetries, svixuser.EncryptionFlag(t))
	l := newInboxLedger(t, s.Address)
	for range 2 {
		l.interrupt(s.Kill)
		must.NoError(t, s.Start(cmdtest.Context(t)))
	}
	l.check()
	must.NoError(t, s.Stop(cmdtest.Context(t)))
	run(t, "check", s.DataDir)
}

func TestInboxLosesAndRepeatsNothingThroughAKilledLeader(t *testing.T) {
	t.Parallel()
	c := startCluster(t, harnesstest.Program(t), inboxRetries, "--max-data-bytes=0")
	leader, followers := c.roles()
	c.org(leader)
	l := newInboxLedger(t, followers[0].Address, followers[1].Address)

	// A follower forwards GitHub's largest body unchanged. It refuses a larger one itself, and the leader lists that.
	r := svixuser.NewReceiver(t, 200)
	other := l.NewInbox("github", svixuser.Member("secret", providerSecret), svixuser.Member("forwardTo", r.URL))
	other.Public.Retry503 = true
	large := ("--b\r\n" + svixuser.RandomBase64(25<<20))[:25<<20]
	headers := append(svixuser.GitHubHeaders(providerSecret, "1", large), "Content-Type", "multipart/form-data; boundary=b", "Expect", "100-continue")
	got := r.AwaitMessage(other.Message(other.Public.Do("POST", "?a=%2f", large, headers...))).SignedAsGitHub(providerSecret)
	must.Equal(t, "query, and whether the body is unchanged", []any{got.URL.RawQuery, got.Body == large}, []any{"a=%2f", true})
	must.NoError(t, c.CaughtUp(cmdtest.Context(t)))
	other.Public.Do("POST", "", large+"x", headers...).Is(413)
	svixuser.WaitFor(t, "the follower's refusal in the leader's list", func() bool {
		return slices.ContainsFunc(other.Settings.Via(leader.Address).Read("/request").Items(), func(entry svixuser.Response) bool {
			return entry.Object["code"] == "too_large" && entry.Object["node"] == followers[0].ID
		})
	})

	c.lead(leader)
	l.interrupt(leader.Kill)
	l.check()
	must.NoError(t, c.Start(cmdtest.Context(t)))
	c.stopAndCheck()
}
