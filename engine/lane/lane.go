// Package lane defines the names and settings of lanes and of named queues. A lane is one account's
// traffic to one destination. Package scheduler runs the lanes.
package lane

import (
	"net"
	"strconv"
	"strings"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/internal/stored/codec"
	"github.com/harepost/harepost/engine/internal/stored/wire"
)

// Kind is the way in which a lane groups deliveries.
type Kind uint8

// The kinds. Their numbers are part of the encodings.
const (
	Host Kind = 1 // by scheme, host and port
	Flow Kind = 2 // by flow key
)

// String returns the name used in the API.
func (k Kind) String() string {
	if k == Flow {
		return "flow"
	}
	return "host"
}

// A Name is the readable name of a lane. The zero Name means unknown.
type Name struct {
	Kind Kind
	Text string // "https://host:port", or the flow key
}

// FlowPrefix distinguishes the name of a flow from the name of a host.
const FlowPrefix = "flow:"

// String returns the name's text, with FlowPrefix for a flow.
func (n Name) String() string {
	if n.Kind == Flow {
		return FlowPrefix + n.Text
	}
	return n.Text
}

// HostName returns the name of a target's lane.
func HostName(t *delivery.Target) Name {
	var b strings.Builder
	b.Grow(len(t.Scheme) + len("://") + len(t.Host) + len("[]:65535"))
	b.WriteString(t.Scheme)
	b.WriteString("://")
	b.WriteString(net.JoinHostPort(t.Host, strconv.Itoa(int(t.Port))))
	return Name{Host, b.String()}
}

// URLName returns the name of a single URL, without its query. Its kind is Host, so that releases
// without URL settings can still decode such a setting.
func URLName(t *delivery.Target) Name {
	n := HostName(t)
	n.Text += t.Path()
	return n
}

// IsURL reports whether n is the name of a URL.
func (n Name) IsURL() bool {
	_, rest, _ := strings.Cut(n.Text, "://")
	return n.Kind == Host && strings.Contains(rest, "/")
}

// Host returns the host in the name, or "" for a flow.
func (n Name) Host() string {
	_, rest, _ := strings.Cut(n.Text, "://")
	if n.Kind != Host {
		return ""
	}
	authority, _, _ := strings.Cut(rest, "/")
	host, _, err := net.SplitHostPort(authority)
	if err != nil {
		return ""
	}
	return host
}

// Port returns the port in the name, or 0 if it has none.
func (n Name) Port() uint16 {
	_, rest, _ := strings.Cut(n.Text, "://")
	authority, _, _ := strings.Cut(rest, "/")
	_, port, _ := net.SplitHostPort(authority)
	number, _ := strconv.ParseUint(port, 10, 16)
	return uint16(number)
}

// NameOf returns the name of a delivery's lane. The result does not alias the record.
func NameOf(r *delivery.Record) Name {
	if r.FlowKey != "" {
		return Name{Flow, strings.Clone(r.FlowKey)}
	}
	return HostName(&r.Target)
}

// Append appends the encoding of n.
func (n Name) Append(dst []byte) []byte { return codec.Append(dst, &n, nameFields) }

// ReadName decodes a name from r. Its text aliases r's input.
func ReadName(r *wire.Reader) Name { return codec.Read(r, nameFields) }

func nameFields(c *codec.Coder, n *Name) {
	codec.Byte(c, &n.Kind)
	c.Check(n.Kind == Host || n.Kind == Flow)
	c.String(&n.Text)
}

// The minimum and maximum values of a Setting.
const (
	MinRate        = 0.001
	MaxRate        = 100_000
	MaxParallelism = 10_000
)

// A Setting holds the configured limits of one lane.
type Setting struct {
	Account     account.ID
	Destination uint64 // the lane within the account
	Name        Name
	Rate        float64 // attempts started per second; 0: not set
	Parallelism int     // concurrent attempts; 0: not set
	Paused      bool    // no attempt is started

	// A pinned value was set by an operator, and sends cannot override it.
	PinnedRate, PinnedParallelism bool

	// The fields below need protocol.Release0_3.
	Quota       Quota
	Used        Usage // of Quota; it may lag in periods of one second
	PinnedQuota bool
	Expendable  bool // stored by releases up to 0.10.0; it has no effect
}

// IsNothing reports whether the setting is empty and need not be stored.
func (s *Setting) IsNothing() bool {
	return s.Rate == 0 && s.Parallelism == 0 && !s.Paused && !s.PinnedRate && !s.PinnedParallelism && s.Quota == Quota{}
}

const settingVersion = 1

// Append appends the encoding of s.
func (s *Setting) Append(dst []byte) []byte { return codec.Append(dst, s, settingFields) }

// Read decodes a setting from r. Its name aliases r's input.
func (s *Setting) Read(r *wire.Reader) { *s = codec.Read(r, settingFields) }

func settingFields(c *codec.Coder, s *Setting) {
	c.Version(settingVersion)
	codec.ID(c, &s.Account)
	c.Uint64(&s.Destination)
	nameFields(c, &s.Name)
	hasQuota := s.Quota != Quota{}
	c.Flags(&s.Paused, &s.PinnedRate, &s.PinnedParallelism, &hasQuota, &s.PinnedQuota, &s.Expendable)
	c.Float64(&s.Rate)
	c.Check(s.Rate == 0 || s.Rate >= MinRate && s.Rate <= MaxRate) // also refuses NaN
	c.Count(&s.Parallelism, MaxParallelism)
	if hasQuota {
		quotaFields(c, &s.Quota)
		usageFields(c, &s.Used)
	}
}
