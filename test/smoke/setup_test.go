package smoke

import (
	"io"
	"net/http"
	"sync/atomic"
	"testing"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/must"
)

const adminToken = "operator-of-the-smoke-tests"

// startServer starts `harepost serve` on a data directory. It is killed when the test ends.
func startServer(t *testing.T, dir string) *harness.Server {
	t.Helper()
	s, err := harness.NewServer([]string{harnesstest.Program(t)}, dir, "--dev", "--admin-token", adminToken)
	must.NoError(t, err)
	s.AdminToken = adminToken
	t.Cleanup(func() {
		s.Kill()
		if t.Failed() && s.Process != nil {
			t.Log(s.Process.Stderr.Tail(20))
		}
	})
	must.NoError(t, s.Start(cmdtest.Context(t)))
	return s
}

// A user has an account on a server, and runs commands against it.
type user struct {
	client.NewAccount
	t      *testing.T
	server *harness.Server
}

func newUser(t *testing.T, s *harness.Server) *user {
	t.Helper()
	account, err := s.CreateAccount(cmdtest.Context(t), "smoke")
	must.NoError(t, err)
	return &user{account, t, s}
}

// run runs a command, which must succeed, and returns its standard output.
func (u *user) run(args ...string) string {
	u.t.Helper()
	p, err := harness.Start(harness.Command{
		Args: append([]string{harnesstest.Program(u.t)}, args...),
		Env:  []string{"HAREPOST_URL=" + u.server.URL(), "HAREPOST_API_KEY=" + u.APIKey, "HAREPOST_ADMIN_TOKEN=" + adminToken},
	})
	must.NoError(u.t, err)
	defer p.Kill()
	if err := p.Wait(cmdtest.Context(u.t)); err != nil || p.ExitCode() != 0 {
		u.t.Fatalf("harepost %q: %s, %v\n%s%s", args, p.State(), err, p.Stdout.String(), p.Stderr.String())
	}
	return p.Stdout.String()
}

// hang is a status for startTarget: the target does not respond while the connection is open.
const hang = 0

// A target receives deliveries.
type target struct {
	*harness.Receiver
	t        *testing.T
	requests chan request
}

type request struct {
	header http.Header
	body   []byte
}

// startTarget starts a target that responds with the statuses in turn. The last one repeats.
func startTarget(t *testing.T, statuses ...int) *target {
	t.Helper()
	requests := make(chan request, 64) // more than a test sends
	var count atomic.Int64
	receiver, err := harness.NewReceiver("127.0.0.1", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil {
			return // the server was killed
		}
		status := statuses[min(int(count.Add(1)), len(statuses))-1]
		requests <- request{r.Header, body}
		if status != hang {
			w.WriteHeader(status)
			return
		}
		select {
		case <-r.Context().Done():
		case <-t.Context().Done():
		}
	}))
	must.NoError(t, err)
	t.Cleanup(func() { must.NoError(t, receiver.Close()) })
	return &target{receiver, t, requests}
}

// next waits for the target's next request.
func (target *target) next() request {
	target.t.Helper()
	select {
	case r := <-target.requests:
		return r
	case <-cmdtest.Context(target.t).Done():
		target.t.Fatalf("no request reached %s within %s", target.URL(), cmdtest.Timeout)
		return request{}
	}
}
