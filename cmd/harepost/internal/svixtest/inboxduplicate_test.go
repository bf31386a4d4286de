package svixtest

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/test/svixuser"
)

// wantDuplicate requires that a request with a key repeats a message.
func (in testInbox) wantDuplicate(key string, of svixuser.Resource) {
	in.T.Helper()
	res := in.push(key, `{"again":true}`)
	must.Equal(in.T, "message and mark", []string{in.Message(res).ID, res.Header.Get("X-Harepost-Duplicate")}, []string{of.ID, "true"})
	in.newest().Has(`{"outcome":"duplicate","status":200,"msgId":%q}`, of.ID)
}

// A key marks duplicates for seven days, and only in its inbox. A request without a key is never a duplicate.
func TestKeyMarksDuplicatesOfItsInboxForSevenDays(t *testing.T) {
	s, in := serveInbox(t, "github")
	const key = "a key/with:anything"
	other := newTestInbox(in.Org(), "github")
	first, others := in.Message(in.push(key, "{}")), other.Message(other.push(key, "{}"))
	in.wantDuplicate(key, first)
	keyless, again := in.Message(in.push("", "{}")), in.Message(in.push("", "{}"))
	in.Settle()

	s.advance(7*day - time.Hour)
	s.restart()
	in.wantDuplicate(key, first)
	s.advance(2 * time.Hour)
	second := in.Message(in.push(key, "{}"))
	in.wantDuplicate(key, second)
	in.Settle()
	in.handler.Got(first, keyless, again, second)
	other.handler.Got(others)
	must.Equal(t, "duplicates since the restart", in.Metric(`harepost_inbox_requests_total{outcome="duplicate"}`), 2)
	s.stopAndCheck()
}

func TestRacingRequestsWithOneKeyMakeOneMessage(t *testing.T) {
	_, in := serveInbox(t, "github")
	const keys, racers = 8, 6
	responses, errs := make([]svixuser.Response, keys*racers), make([]error, keys*racers)
	var requests sync.WaitGroup
	for i := range responses {
		requests.Go(func() {
			responses[i], errs[i] = in.Public.Try("POST", "", "{}", svixuser.GitHubHeaders(providerSecret, fmt.Sprint(i%keys), "{}")...)
		})
	}
	requests.Wait()
	must.NoError(t, errors.Join(errs...))
	for i, res := range responses {
		must.Equal(t, "message", in.Message(res).ID, in.Message(responses[i%keys]).ID)
	}
	in.Read("/msg").Count(keys)
}

func TestKeyOutlastsItsMessage(t *testing.T) {
	t.Parallel()
	const keyPeriod = 16 * day // keys are dropped by such periods, so the message is from the end of one
	s := newServer(t, "--retention-messages=24h")
	s.advance(keyPeriod - time.Duration(s.now().UnixNano())%keyPeriod - time.Hour)
	s.start()
	in := newTestInbox(s.newAccount(), "github")
	first := in.Message(in.push("1", "{}"))
	in.Settle()
	s.advance(6 * day)
	s.restart()
	svixuser.WaitFor(t, "a pass of retention", func() bool { return strings.Contains(s.logs.String(), "retention dropped expired messages") })
	first.Get("").NotFound()
	in.wantDuplicate("1", first)
	s.stopAndCheck()
	s.start()
	in.wantDuplicate("1", first)
	s.advance(2 * day)
	in.handler.AwaitMessage(in.Message(in.push("1", "{}")))
	in.Read("/msg").Count(1)
}
