// Package target receives and counts the deliveries of a benchmark. A [Receiver] can imitate many
// hosts, with DNS names and TLS, that are slow, failing, overloaded or down.
package target

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/bench/internal/clock"
	"github.com/harepost/harepost/bench/internal/histogram"
	"github.com/harepost/harepost/bench/internal/loopback"
	"github.com/harepost/harepost/bench/report"
)

// Options configure a Receiver.
type Options struct {
	// Run is the run number that payloads must carry. Other requests count as Strangers.
	Run uint32
	// Seed determines which requests fail under a failing behaviour.
	Seed uint64
	// Targets is the number of HTTP ports, each a separate destination. Default: 1, or 0 with
	// TLSTargets.
	Targets int
	// TLSTargets is the number of HTTPS ports.
	TLSTargets int
	// Hosts is the number of addresses per port, from 127.1.0.0 up. Default: only 127.0.0.1.
	Hosts int
	// Names gives each host a DNS name, served by the receiver's name server.
	Names bool
	// Sites are the kinds of HTTPS hosts. Each host is of one kind, drawn by Seed. Default: hosts
	// with a short chain that resume sessions and never close a connection.
	Sites []Site
	// Authority is the key file of [SaveAuthority]. Default: a new authority.
	Authority string
	// Deadline, if set, makes the receiver record when first attempts come; see [Reach].
	Deadline time.Duration
	// Behaviour, if set, applies to all requests, whatever their paths. First attempts are then recorded too.
	Behaviour string
	// Listen is the address[:port] of a single host. Default: 127.0.0.1 and a free port.
	Listen string
	// ParkedConns bounds the connections held by black holes; more are closed. Default: 16,384.
	ParkedConns int
	// FanOut means that every destination receives each payload. The destination's index is added
	// to the sequence number, so that each delivery is counted separately.
	FanOut bool
}

func (o Options) withDefaults() (Options, error) {
	if o.TLSTargets == 0 {
		o.Targets = cmp.Or(o.Targets, 1)
	}
	o.Hosts = cmp.Or(o.Hosts, 1)
	o.ParkedConns = cmp.Or(o.ParkedConns, 1<<14)
	if o.Targets < 0 || o.TLSTargets < 0 || o.Hosts < 1 || o.Hosts > maxHosts || (o.Targets+o.TLSTargets)*o.Hosts > maxHosts {
		return o, fmt.Errorf("bench: receiver: %d http and %d https ports at %d addresses, want up to %d in all",
			o.Targets, o.TLSTargets, o.Hosts, maxHosts)
	}
	if o.Listen != "" && o.Hosts > 1 {
		return o, fmt.Errorf("bench: receiver: cannot listen only on %s with %d hosts: remove --receiver-listen", o.Listen, o.Hosts)
	}
	return o, nil
}

// listen returns the address to listen on. Port 0 selects a free port.
func (o Options) listen() (netip.AddrPort, error) {
	if o.Hosts > 1 {
		return netip.AddrPortFrom(netip.IPv4Unspecified(), 0), nil
	}
	if o.Listen == "" {
		return netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), 0), nil
	}
	if addr, err := netip.ParseAddr(o.Listen); err == nil {
		return netip.AddrPortFrom(addr, 0), nil
	}
	at, err := netip.ParseAddrPort(o.Listen)
	if err == nil && at.Port() != 0 && o.Targets+o.TLSTargets > 1 {
		err = fmt.Errorf("one port for %d targets", o.Targets+o.TLSTargets)
	}
	if err != nil {
		return at, fmt.Errorf("bench: receiver: listen on %q: %w", o.Listen, err)
	}
	return at, nil
}

// A Receiver responds to each request according to the behaviour in its path, by default with 200.
// It reads the mark of each payload and records arrivals, duplicates, order and latency. Close
// waits for its goroutines: one per endpoint, one per connection, and the name server.
type Receiver struct {
	options   Options
	address   netip.Addr // that the ports listen on
	http      *fasthttp.Server
	endpoints []*endpoint
	parked    atomic.Int64        // connections held by black holes
	sites     *sites              // nil without TLSTargets
	names     *harness.NameServer // nil without Names
	serving   sync.WaitGroup
	failed    chan error      // results of Serve, one per endpoint
	closing   context.Context // canceled to interrupt delays and black holes
	interrupt context.CancelFunc
	closeOnce sync.Once
	closeErr  error

	behaviours     behaviours
	seen           *harness.SequenceSet // sends that got a 200
	numbers        arrivalNumbers
	reach          *reachLog // nil without a Deadline or a Behaviour
	stats          *statistics
	newest         []atomic.Uint32 // per destination: the highest sequence number seen, plus 1
	strangers      atomic.Uint64   // payloads without a mark of this run
	fresh, resumed atomic.Uint64   // see Counters
}

// Counters holds a receiver's counters at the moment At.
type Counters struct {
	At clock.Moment `json:"at"`
	Counts
	Strangers uint64 `json:"strangers"`        // requests that do not belong to this run
	Open      int    `json:"open_connections"` // including parked connections
	Lookups   uint64 `json:"lookups"`          // DNS queries
	// New and Resumed count the attempts that were the first on their connection, without and with a
	// resumed TLS session. All other attempts came on a kept connection.
	New     uint64 `json:"new"`
	Resumed uint64 `json:"resumed"`
	// Connections counts the connections accepted, also those without a request.
	Connections uint64 `json:"connections"`
	// Reached counts the sends that had an attempt. Late counts those since Measure whose first
	// attempt missed the deadline. Both need Options.Deadline or Options.Behaviour.
	Reached uint64 `json:"reached"`
	Late    uint64 `json:"late"`
	// Exhausted counts the times that a connection had to wait for a file descriptor.
	Exhausted uint64 `json:"exhausted"`
}

// Report holds everything that a Receiver recorded in a round.
type Report struct {
	Counters
	Seen        harness.Sequences   `json:"seen"`
	LastArrival clock.Moment        `json:"last_arrival"`
	Latency     report.Distribution `json:"latency"`
	Timeline    Timeline            `json:"timeline"`
	Reach       *Reach              `json:"reach,omitempty"` // nil without Options.Deadline or Options.Behaviour
}

// NewReceiver listens on free ports and serves until Close.
func NewReceiver(o Options) (*Receiver, error) {
	o, err := o.withDefaults()
	if err != nil {
		return nil, err
	}
	at, err := o.listen()
	if err != nil {
		return nil, err
	}
	ports := o.Targets + o.TLSTargets
	r := &Receiver{
		options: o, address: at.Addr(), seen: harness.NewSequenceSet(), stats: newStatistics(clock.Now()),
		failed: make(chan error, ports),
		newest: make([]atomic.Uint32, ports*o.Hosts),
	}
	r.http = loopback.NewHTTP("receiver", r.handle)
	r.closing, r.interrupt = context.WithCancel(context.Background())
	if o.Deadline > 0 || o.Behaviour != "" {
		r.reach = newReachLog(o.Deadline, len(r.newest))
	}
	if o.TLSTargets > 0 {
		if r.sites, err = newSites(o, r.host); err != nil {
			return nil, errors.Join(fmt.Errorf("bench: receiver: set up TLS: %w", err), r.Close())
		}
	}
	if o.Names {
		if r.names, err = newNameServer(o.Hosts, at.Addr()); err != nil {
			return nil, errors.Join(err, r.Close())
		}
	}
	for i := range ports {
		if err := r.addEndpoint(i, at); err != nil {
			return nil, errors.Join(err, r.Close())
		}
	}
	if r.sites != nil && len(o.Sites) > 0 {
		if err := r.sites.issueAll(); err != nil {
			return nil, errors.Join(fmt.Errorf("bench: receiver: %w", err), r.Close())
		}
	}
	return r, nil
}

func (r *Receiver) addEndpoint(index int, at netip.AddrPort) error {
	d, err := newEndpoint(index, r.options.Hosts, at)
	if err != nil {
		return err
	}
	r.endpoints = append(r.endpoints, d)
	var l net.Listener = d
	if index >= r.options.Targets {
		l = siteListener{d, r.sites}
	}
	r.serving.Go(func() { r.failed <- r.http.Serve(l) })
	return r.Switch(index, r.options.Behaviour)
}

// Targets returns the receiver's URLs, ordered by port and then by host.
func (r *Receiver) Targets() []string {
	urls := make([]string, 0, len(r.newest))
	for i, d := range r.endpoints {
		scheme := "http://"
		if i >= r.options.Targets {
			scheme = "https://"
		}
		for host := range r.options.Hosts {
			urls = append(urls, scheme+net.JoinHostPort(r.host(host), strconv.Itoa(int(d.addr.Port())))+"/")
		}
	}
	return urls
}

// host returns the name or address in the URL of a destination.
func (r *Receiver) host(lane int) string {
	host := lane % r.options.Hosts
	if r.options.Names {
		return hostName(host)
	}
	return hostAddress(host, r.options.Hosts, r.address).String()
}

// Resolver returns the address of the name server, or "" if there is none.
func (r *Receiver) Resolver() string {
	if r.names == nil {
		return ""
	}
	return r.names.Addr()
}

// PublishTXT publishes a TXT record for domain verification.
func (r *Receiver) PublishTXT(name, text string) error {
	if r.names == nil {
		return errors.New("bench: receiver: cannot publish a TXT record without a name server")
	}
	return r.names.SetType(name, "TXT", text)
}

// CA returns the PEM root certificate of the HTTPS targets, or "" if there are none.
func (r *Receiver) CA() string {
	if r.sites == nil {
		return ""
	}
	return string(r.sites.ca)
}

// Down is the behaviour, for Switch, of a host that refuses connections.
const Down = "down"

// Switch overrides the behaviour of a port, numbered from 0. to is [Down], a behaviour such as
// "fail=1:503", or "" to follow the request paths again.
func (r *Receiver) Switch(port int, to string) error {
	if port < 0 || port >= len(r.endpoints) {
		return fmt.Errorf("bench: receiver: switch port %d of %d", port, len(r.endpoints))
	}
	d := r.endpoints[port]
	if to == Down {
		return d.goDown()
	}
	var override *behaviour
	if to != "" {
		var err error
		if override, err = parseBehaviour(behaviourPrefix + to); err != nil {
			return fmt.Errorf("bench: receiver: switch port %d: %w", port, err)
		}
	}
	d.override.Store(override)
	return d.open()
}

// Counts returns the current counters.
func (r *Receiver) Counts() Counters {
	c := Counters{At: clock.Now(), Strangers: r.strangers.Load(), Counts: r.stats.counts()}
	c.New, c.Resumed = r.fresh.Load(), r.resumed.Load()
	for _, d := range r.endpoints {
		c.Open += d.openConns()
		c.Connections += d.accepted.Load()
		c.Exhausted += d.exhausted.Load()
	}
	if r.reach != nil {
		c.Reached, c.Late = r.reach.reached.Load(), r.reach.late.Load()
	}
	if r.names != nil {
		c.Lookups = uint64(r.names.Queries())
	}
	return c
}

// Measure discards the latencies recorded during the warm-up.
func (r *Receiver) Measure() {
	r.stats.each(func(s *shard) { s.latency.Reset() })
	if r.reach != nil {
		r.reach.reset()
	}
}

// Recent returns the latencies since the last call by the same reader, without buckets. The reader's first
// call starts the recording.
func (r *Receiver) Recent(reader int) report.Distribution {
	all := histogram.New(3)
	r.stats.each(func(s *shard) {
		if s.recent[reader] == nil {
			s.recent[reader] = histogram.New(3)
		}
		all.Merge(s.recent[reader])
		s.recent[reader].Reset()
	})
	d := histogram.Summarize(all)
	d.Buckets = nil
	return d
}

// Report returns everything recorded so far.
func (r *Receiver) Report() Report {
	all := histogram.New(3)
	out := Report{Counters: r.Counts(), Seen: r.seen.Export(), Timeline: Timeline{Began: r.stats.began}}
	r.stats.each(func(s *shard) {
		all.Merge(s.latency)
		out.LastArrival = max(out.LastArrival, s.last)
		for step, n := range s.steps {
			out.Timeline.Attempts = addAt(out.Timeline.Attempts, step, n)
		}
	})
	out.Latency = histogram.Summarize(all)
	if r.reach != nil {
		out.Reach = r.reach.report()
	}
	return out
}

// Close interrupts delays, finishes active requests and closes all connections. It may be called
// twice.
func (r *Receiver) Close() error {
	r.closeOnce.Do(func() { r.closeErr = r.close() })
	return r.closeErr
}

func (r *Receiver) close() error {
	r.interrupt()
	ctx, cancel := context.WithTimeout(context.Background(), loopback.CloseWait)
	defer cancel()
	err := r.http.ShutdownWithContext(ctx)
	for _, d := range r.endpoints {
		// Shutdown closes only the listeners whose Serve has started.
		err = errors.Join(err, d.Close(), d.goDown())
	}
	if r.names != nil {
		err = errors.Join(err, r.names.Close())
	}
	r.serving.Wait()
	for range r.endpoints {
		err = errors.Join(err, loopback.IgnoreClosed(<-r.failed))
	}
	return err
}
