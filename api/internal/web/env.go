package web

import (
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/VictoriaMetrics/metrics"
	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/internal/publicurl"
	"github.com/harepost/harepost/internal/targeturl"
)

// An Env is the part of a Call that is the same for all requests. api.Options describes the limits.
type Env struct {
	Engine  *engine.Engine
	Log     *slog.Logger
	Metrics *metrics.Set
	Ready   func() error // reports why the node cannot serve

	// Context is for engine calls. It is canceled when the server's shutdown ends or times out, not
	// when it starts, so that a send that is being synced gets its response.
	Context context.Context

	// Draining is canceled when the shutdown starts. It ends the requests that only wait.
	Draining context.Context

	Cluster   Cluster          // nil on a standalone server
	Uncertain *metrics.Counter // results that were replaced by ErrUncertain

	// Serve handles a request that this node makes itself; see InParts.
	Serve        fasthttp.RequestHandler
	WriteTimeout time.Duration

	// AskLeader makes one request without a body to another node that is the leader, with a client's
	// key. The status is 0 if no leader has handled it soon. It must be called in a cluster.
	AskLeader func(key []byte, method, uri string) (status int, body []byte)

	RequestBytes, BatchBytes int
	BatchSends               int
	MaxWarnings              int           // in one response
	RetryAfter               time.Duration // of a 503

	PublicURL publicurl.URL // the operator's setting; see publicurl.Of

	Targets      *targeturl.Rules // for the URLs of ordinary accounts
	EndpointURLs *targeturl.Rules // for the URLs of all endpoints

	// AdminHash is the hash of the admin token, or nil if there is none.
	AdminHash atomic.Pointer[[sha256.Size]byte]

	refusals  refusals
	overloads overloads
}

// A Cluster is the part of api.Cluster that handlers need.
type Cluster interface {
	LeaderTerm() uint64
	Certain() bool
	Leader() (id string, self bool, changed <-chan struct{})
}

// Term returns the term in which this node is the leader. It is 0 on a follower and on a
// standalone server.
func (e *Env) Term() uint64 {
	if e.Cluster == nil {
		return 0
	}
	return e.Cluster.LeaderTerm()
}

// IsFollower reports whether another node must decide on requests.
func (e *Env) IsFollower() bool { return e.Cluster != nil && e.Term() == 0 }

// IsAdmin reports whether a token is the admin token.
func (e *Env) IsAdmin(token []byte) bool {
	// Compare hashes, so that timing does not even reveal the token's length.
	given, want := sha256.Sum256(token), e.AdminHash.Load()
	return want != nil && subtle.ConstantTimeCompare(given[:], want[:]) == 1
}
