package api

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"time"

	"github.com/harepost/harepost/api/internal/conns"
	"github.com/harepost/harepost/api/internal/svix"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/engine/audit"
	"github.com/harepost/harepost/internal/targeturl"
)

// Options configure a Server. A zero field selects the default at the end of its comment.
type Options struct {
	// Version is the server's version, shown in /healthz, backups and the cluster status.
	Version string

	// Revision is the commit that the server was built from, shown in /healthz.
	Revision string

	// AdminToken is the bearer token for the admin routes. If it is empty, they are disabled,
	// except for POST /v1/accounts with OpenSignup.
	AdminToken string
	OpenSignup bool // anyone may create an account, without a token

	// TrustedAccounts makes new accounts trusted, see engine.Account.
	TrustedAccounts bool

	// PublicURL is where browsers reach the server, such as https://example.com/hooks. It is the
	// start of the portal's links, and every route is also served below its path. If it is empty, the
	// links follow each request's Forwarded, X-Forwarded-* and Host headers.
	PublicURL string

	// InboxURL is where providers reach the inboxes, if that is not PublicURL. InboxBytes limits their
	// bodies; each provider's maximum, from 4 to 25 MiB. Unverified bodies take at most half of BodyBytes
	// on top of it, or four of the largest.
	InboxURL   string
	InboxBytes int

	// Svix configures the routes under /api/v1.
	Svix SvixOptions

	// Console configures the pages under /console.
	Console ConsoleOptions

	AllowHTTPTargets bool // accept http targets as well as https
	Dev              bool // accept localhost and loopback addresses as targets, also over http

	RequestBytes         int           // body of one request; 1 MiB
	BatchSends           int           // sends of one batch; 10,000
	BatchBytes           int           // body of one batch; 16 MiB, or RequestBytes if that is more
	BodyBytes            int64         // total of bodies above 16 KiB in memory, beyond which requests get 503; max(256 MiB, AccountBodyBytes)
	AccountBodyBytes     int64         // one account's share of BodyBytes; a quarter, but at least the largest body
	BodyBytesPerSecond   int           // minimum upload rate of such a body; 256 KiB
	Headers              int           // headers of one send; 64
	HeadersBytes         int           // total size of their names and values; 16 KiB
	URLChars             int           // target; 2048. From that value up, an endpoint's URL may have 8192 or more
	MetadataBytes        int           // metadata as written; 16 KiB, or RequestBytes if that is less
	IdempotencyKeyChars  int           // idempotency_key; 255
	Labels               int           // labels of one send; 8
	LabelChars           int           // one label; 64
	Warnings             int           // warnings listed in one response; 16
	PrivateNames         []string      // host name suffixes that are refused as targets; DefaultPrivateNames
	MaxDelay             time.Duration // how far in the future delay_ms and not_before may be; 365 days
	MaxTimeout           time.Duration // of an attempt, 1 s to 2 h; 30 s, and 15 min for schedules and under /v2
	OverloadedRetryAfter time.Duration // Retry-After of a 503; 1 s

	Connections     int           // open connections, the next displaces an idle one or gets 503; 4096
	ReadBufferBytes int           // read buffer per connection, and the limit of a request's head; 8 KiB, with heads of up to 60 KiB
	ReadTimeout     time.Duration // from a request's first byte to its last; 30 s
	WriteTimeout    time.Duration // to write a response; 30 s
	IdleTimeout     time.Duration // between requests of a connection; 75 s
	RequestsPerConn int           // requests before a connection is closed; unlimited
	LingerTimeout   time.Duration // how long a refused request is still read so that its response arrives; 500 ms

	AddressConnections int   // like Connections, per IPv4 address or IPv6 /64; unlimited
	SpareConnections   int   // connections above the limits, for probes and the 503; twice as many may be open; 64
	ResponseBytes      int64 // responses above 16 KiB in memory, a quarter for one account and for its customers; further requests wait, then get 503; 64 MiB

	// Sources are the URLs of the outbox tables and streams to read; see docs/sources.md. They are read
	// from the first Serve until Drain. A wrong URL is no error of New: that source reports it.
	Sources []string

	// Cluster is this node's cluster and NodeID its id. Both are unset on a standalone server.
	Cluster        Cluster
	NodeID         string
	LeaderPatience time.Duration // how long a request waits for a leader, and one to an inbox five times as long, up to 5 s; 2 s
	LeaderWaiters  int           // requests waiting for a leader, beyond which they get 503; 1024
	ProxyTimeout   time.Duration // time for the leader to respond to a forwarded request; 30 s
	ReadyLag       uint64        // entries that a ready node may be behind; 1000

	// SharedSettings, if set, returns the settings that all nodes should agree on, by the names of their flags.
	// They are sent to the other nodes, so a secret must be hashed.
	SharedSettings func() map[string]string

	// Backups, if set, returns the member backups of the operator's GET /v1/stats, or nil.
	Backups func() any

	// BackUpNow, if set, begins a backup for POST /v1/backups without waiting for it, or returns false
	// because one is running. It is called on the leader, and only if Backups returns a status.
	BackUpNow func(by audit.Actor) bool

	// Metrics, if set, writes additional metrics for GET /metrics in Prometheus text format. It
	// runs on the request's goroutine.
	Metrics func(io.Writer)
	Logger  *slog.Logger // slog.Default()

	customerWork svix.WorkLimit // set by tests; svix.DefaultWorkLimit
	bodyWait     time.Duration  // set by tests; defaultBodyWait
	headBytes    int            // the limit of a request's head
}

// DefaultPrivateNames lists the suffixes that denote private networks by standard or convention.
// Addresses are checked regardless of the name; this list only reports the mistake earlier.
var DefaultPrivateNames = targeturl.DefaultPrivateNames

func (o Options) withDefaults() Options {
	o.RequestBytes = cmp.Or(o.RequestBytes, 1<<20)
	o.BatchSends = cmp.Or(o.BatchSends, 10_000)
	o.BatchBytes = cmp.Or(o.BatchBytes, max(16<<20, o.RequestBytes))
	o.BodyBytesPerSecond = cmp.Or(o.BodyBytesPerSecond, 256<<10)
	o.bodyDefaults()
	o.Headers = cmp.Or(o.Headers, 64)
	o.HeadersBytes = cmp.Or(o.HeadersBytes, 16<<10)
	o.URLChars = cmp.Or(o.URLChars, defaultURLChars)
	o.MetadataBytes = cmp.Or(o.MetadataBytes, min(16<<10, o.RequestBytes))
	o.IdempotencyKeyChars = cmp.Or(o.IdempotencyKeyChars, 255)
	o.Labels = cmp.Or(o.Labels, 8)
	o.LabelChars = cmp.Or(o.LabelChars, 64)
	o.Warnings = cmp.Or(o.Warnings, 16)
	o.Connections = cmp.Or(o.Connections, 4096)
	o.SpareConnections = cmp.Or(o.SpareConnections, conns.DefaultSpares)
	o.ResponseBytes = cmp.Or(o.ResponseBytes, 64<<20)
	o.headBytes = cmp.Or(o.headBytes, o.ReadBufferBytes, defaultHeadBytes)
	o.ReadBufferBytes = cmp.Or(o.ReadBufferBytes, 8<<10)
	o.MaxDelay = cmp.Or(o.MaxDelay, 365*24*time.Hour)
	o.OverloadedRetryAfter = cmp.Or(o.OverloadedRetryAfter, time.Second)
	o.ReadTimeout = cmp.Or(o.ReadTimeout, 30*time.Second)
	o.WriteTimeout = cmp.Or(o.WriteTimeout, 30*time.Second)
	o.IdleTimeout = cmp.Or(o.IdleTimeout, 75*time.Second)
	o.LingerTimeout = cmp.Or(o.LingerTimeout, 500*time.Millisecond)
	o.LeaderPatience = cmp.Or(o.LeaderPatience, 2*time.Second) // a vote takes a second on a disk with syncs of 150 ms
	o.LeaderWaiters = cmp.Or(o.LeaderWaiters, 1024)
	o.ProxyTimeout = cmp.Or(o.ProxyTimeout, 30*time.Second)
	o.ReadyLag = cmp.Or(o.ReadyLag, 1000)
	if o.PrivateNames == nil {
		o.PrivateNames = DefaultPrivateNames
	}
	o.customerWork = cmp.Or(o.customerWork, svix.DefaultWorkLimit)
	o.bodyWait = cmp.Or(o.bodyWait, defaultBodyWait)
	o.Logger = cmp.Or(o.Logger, slog.Default())
	return o
}

// bodyDefaults sets the body budgets so that an account can send at least one body of maximum size.
func (o *Options) bodyDefaults() {
	largest := int64(max(o.RequestBytes, o.BatchBytes))
	o.BodyBytes = cmp.Or(o.BodyBytes, max(256<<20, o.AccountBodyBytes, largest))
	o.AccountBodyBytes = cmp.Or(o.AccountBodyBytes, max(o.BodyBytes/4, largest))
}

// validate expects the defaults to be filled in.
func (o Options) validate() error {
	for name, v := range map[string]int{
		"RequestBytes": o.RequestBytes, "BatchSends": o.BatchSends, "BatchBytes": o.BatchBytes, "Headers": o.Headers, "HeadersBytes": o.HeadersBytes,
		"URLChars": o.URLChars, "MetadataBytes": o.MetadataBytes,
		"IdempotencyKeyChars": o.IdempotencyKeyChars, "Labels": o.Labels, "LabelChars": o.LabelChars,
		"Warnings": o.Warnings, "Connections": o.Connections, "ReadBufferBytes": o.ReadBufferBytes,
		"AddressConnections": o.AddressConnections, "SpareConnections": o.SpareConnections,
		"RequestsPerConn": o.RequestsPerConn, "InboxBytes": o.InboxBytes, "BodyBytesPerSecond": o.BodyBytesPerSecond,
	} {
		if v < 0 {
			return fmt.Errorf("api: option %s is negative (%d)", name, v)
		}
	}
	for name, v := range map[string]time.Duration{
		"MaxDelay": o.MaxDelay, "OverloadedRetryAfter": o.OverloadedRetryAfter, "ReadTimeout": o.ReadTimeout,
		"WriteTimeout": o.WriteTimeout, "IdleTimeout": o.IdleTimeout, "LingerTimeout": o.LingerTimeout,
		"LeaderPatience": o.LeaderPatience, "ProxyTimeout": o.ProxyTimeout,
	} {
		if v < 0 {
			return fmt.Errorf("api: option %s is negative (%s)", name, v)
		}
	}
	switch {
	case o.ResponseBytes < 0:
		return fmt.Errorf("api: option ResponseBytes is negative (%d)", o.ResponseBytes)
	case o.MaxTimeout != 0 && (o.MaxTimeout < time.Second || o.MaxTimeout > 2*time.Hour):
		return fmt.Errorf("api: MaxTimeout is %s; it must be from 1s to 2h", o.MaxTimeout)
	case o.MetadataBytes > o.RequestBytes:
		return fmt.Errorf("api: MetadataBytes (%d) is above RequestBytes (%d)", o.MetadataBytes, o.RequestBytes)
	case o.AccountBodyBytes < int64(max(o.RequestBytes, o.BatchBytes)):
		return fmt.Errorf("api: AccountBodyBytes (%d) is below the largest body (%d)", o.AccountBodyBytes, max(o.RequestBytes, o.BatchBytes))
	case o.BodyBytes < o.AccountBodyBytes:
		return fmt.Errorf("api: BodyBytes (%d) is below AccountBodyBytes (%d)", o.BodyBytes, o.AccountBodyBytes)
	case (o.Cluster == nil) != (o.NodeID == ""):
		return errors.New("api: Cluster and NodeID must be set together")
	case o.ReadBufferBytes < 1024:
		return fmt.Errorf("api: ReadBufferBytes is %d; it must be at least 1024", o.ReadBufferBytes)
	case o.AdminToken != strings.TrimSpace(o.AdminToken):
		return errors.New("api: AdminToken must not start or end with white space")
	}
	return nil
}

// OperatorTarget parses a target URL from the server's configuration. Any host is accepted, as for
// trusted accounts; the transport checks its address. Except on loopback, http requires allowHTTP.
// The error is written for users.
func OperatorTarget(raw string, allowHTTP bool) (engine.Target, error) {
	return targeturl.ParseOperator(raw, allowHTTP, defaultEndpointURLChars)
}

// The limit on a target is part of /v1's contract. Endpoints get what common web servers read.
const (
	defaultURLChars         = 2048
	defaultEndpointURLChars = 8192
)

// endpointURLChars returns the limit on an endpoint's URL. A lowered URLChars applies to it too.
func (o *Options) endpointURLChars() int {
	if o.URLChars < defaultURLChars {
		return o.URLChars
	}
	return max(o.URLChars, defaultEndpointURLChars)
}
