package transport

import (
	"cmp"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"net"
	"net/netip"
	"time"

	"github.com/harepost/harepost/internal/tcp"
)

// Options configure a Transport. The zero value works: system resolver,
// system roots, no exceptions to the address guard.
type Options struct {
	// EgressAllow are exceptions to the address guard: an address inside one
	// of these prefixes may be dialled although the block list has it.
	EgressAllow []netip.Prefix
	// PortalEgressAllow replaces EgressAllow for requests that are Restricted.
	PortalEgressAllow []netip.Prefix
	// AdviseSetting words the step that gives "egress-allow" or "portal-egress-allow" a new value, for
	// BlockedError.Reason. If it is nil, the step names a flag of the harepost program.
	AdviseSetting func(name, value string) string
	// Forbidden lists addresses that are refused regardless of these exceptions: the server's own
	// listeners and cluster peers. An unspecified address (0.0.0.0, ::) forbids its port on every
	// address of this machine.
	Forbidden []netip.AddrPort
	// RootCAs are the certificate authorities trusted; nil: the system's.
	RootCAs *x509.CertPool
	// LegacyTLS allows TLS 1.0 and 1.1, RSA key exchange, CBC with SHA-256, and 3DES with targets
	// that refuse a handshake without them.
	LegacyTLS bool
	// Resolver, "host:port", is asked for every name (A, AAAA, TXT). Empty:
	// the servers of /etc/resolv.conf, after /etc/hosts.
	Resolver string
	// Proxy is a forward proxy that makes all connections, except to loopback addresses and to the
	// hosts of Proxy.WithBypass; nil: none. Names are resolved and their addresses checked here, and
	// the proxy is asked for a tunnel to an address.
	Proxy *Proxy
	// ProxyResolves makes Proxy resolve names. The address guard then checks names and IP literals,
	// but not the addresses that names resolve to. It does not apply to Restricted requests, because
	// the proxy cannot tell them from the others. An HTTP proxy then gets http requests themselves,
	// not a CONNECT.
	ProxyResolves bool
	// UserAgent is sent with every request that has none of its own. Default
	// "Harepost".
	UserAgent string
	// HostConns is the maximum number of idle connections per destination. Connections in use are
	// not limited: each call of Do has one. Default 1024.
	HostConns int
	// Hosts is the maximum number of destinations with idle connections. The least recently used
	// destination is evicted. Default 32768.
	Hosts int
	// IdleConns is the maximum total number of idle connections. They also have a budget of 256 MiB.
	// Beyond either, destinations and owners that have many lose theirs first, and then those
	// that are rarely used. Default 16384, or half of the process's limit of open files if that is less.
	IdleConns int
	// Conns bounds the sockets to targets: idle, in use, being opened or being closed. A dial at the
	// bound first closes an idle connection. It never waits or fails for the bound, so Conns must
	// exceed the number of concurrent calls of Do. Default: no bound.
	Conns int
	// SpareConns is how many of Conns no call of Do can need. A dial uses them to try several addresses
	// of a name concurrently, and otherwise tries those in turn. Default: none if Conns is set, else 64.
	SpareConns int
	// IdleConnDuration is how long an idle connection is kept at most. It is closed sooner if its
	// receiver announces or shows a shorter time, or if it is left from a burst. Default 5 min. Behind
	// a proxy and outside Linux it is at most a minute.
	IdleConnDuration time.Duration
	// ConnDuration is the maximum age at which a connection is reused. If its host stops resolving
	// to its address, it is closed sooner: within the DNS TTL, or a minute at most. Default 5 min.
	ConnDuration time.Duration
	// BodyDuration is how long an attempt may spend on the response body
	// once the status is known; it never extends the attempt's deadline. It does not
	// apply to a body that is captured or streamed. Default 1 s.
	BodyDuration time.Duration
	// Lookups is how many DNS lookups are made concurrently. Sixteen times as many may
	// wait; more fail as DNS failures. Default 256.
	Lookups int
	// LookupsPerSecond limits the rate of DNS lookups, each of which is two queries. Excess lookups
	// wait. Default 10,000.
	LookupsPerSecond int
	// DNSEntries is the maximum number of cached names. Default 131072.
	DNSEntries int
	// Logger receives reports of broken invariants only. Default slog.Default().
	Logger *slog.Logger
}

// withDefaults returns o with every zero field filled in. The error names a field that
// cannot be used.
func (o Options) withDefaults() (Options, error) {
	for _, p := range o.EgressAllow {
		if !p.IsValid() {
			return o, errors.New("transport: EgressAllow has an invalid prefix")
		}
	}
	for _, p := range o.PortalEgressAllow {
		if !p.IsValid() {
			return o, errors.New("transport: PortalEgressAllow has an invalid prefix")
		}
	}
	for _, p := range o.Forbidden {
		if !p.IsValid() {
			return o, errors.New("transport: Forbidden has an invalid address")
		}
	}
	if o.Resolver != "" {
		if _, _, err := net.SplitHostPort(o.Resolver); err != nil {
			return o, fmt.Errorf("transport: Resolver %q is not host:port: %w", o.Resolver, err)
		}
	}
	if o.UserAgent == "" {
		o.UserAgent = "Harepost"
	}
	if !validHeader("User-Agent", o.UserAgent) {
		return o, fmt.Errorf("transport: UserAgent %q is not a legal header value", o.UserAgent)
	}
	if o.Logger == nil {
		o.Logger = slog.Default()
	}
	spareConns := 0
	if o.Conns == 0 {
		spareConns = 64
	}
	err := cmp.Or(
		setDefault("HostConns", &o.HostConns, 1024),
		setDefault("Hosts", &o.Hosts, 32768),
		setDefault("IdleConns", &o.IdleConns, defaultIdleConns(tcp.OpenFileLimit())),
		setDefault("Conns", &o.Conns, math.MaxInt),
		setDefault("SpareConns", &o.SpareConns, spareConns),
		setDefault("Lookups", &o.Lookups, 256),
		setDefault("LookupsPerSecond", &o.LookupsPerSecond, 10_000),
		setDefault("DNSEntries", &o.DNSEntries, 131072),
		setDefault("IdleConnDuration", &o.IdleConnDuration, 5*time.Minute),
		setDefault("ConnDuration", &o.ConnDuration, 5*time.Minute),
		setDefault("BodyDuration", &o.BodyDuration, time.Second),
	)
	return o, err
}

// defaultIdleConns leaves half of a process's files to its other uses.
func defaultIdleConns(fileLimit uint64, known bool) int {
	const conns = 16384
	if !known {
		return conns
	}
	return int(min(fileLimit/2, conns))
}

// setDefault replaces a zero option with otherwise, and rejects a negative one.
func setDefault[T int | time.Duration](name string, value *T, otherwise T) error {
	if *value < 0 {
		return fmt.Errorf("transport: %s is negative", name)
	}
	*value = cmp.Or(*value, otherwise)
	return nil
}
