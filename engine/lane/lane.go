// Package lane defines the names and settings of lanes. A lane is one account's traffic to one
// destination. Package scheduler runs the lanes.
package lane

import (
	"encoding/binary"
	"math"
	"net"
	"strconv"
	"strings"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/wire"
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

func (k Kind) valid() bool { return k == Host || k == Flow }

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

// Append appends the encoding of n: the kind as a byte, then the text as a string.
func (n Name) Append(dst []byte) []byte {
	return wire.AppendString(append(dst, byte(n.Kind)), n.Text)
}

// ReadName decodes a name from r. Its text aliases r's input.
func ReadName(r *wire.Reader) Name {
	n := Name{Kind(r.Byte()), r.String()}
	if !n.Kind.valid() {
		r.Fail()
	}
	return n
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

	// The fields below need protocol.Views.
	Quota       Quota
	Used        Usage // of Quota; it may lag in periods of one second
	PinnedQuota bool

	// Expendable lets the setting of an idle flow make space for another. It is for sends that always
	// bring their flow's limits.
	Expendable bool
}

// IsNothing reports whether the setting is empty and need not be stored.
func (s *Setting) IsNothing() bool {
	return s.Rate == 0 && s.Parallelism == 0 && !s.Paused && !s.PinnedRate && !s.PinnedParallelism && s.Quota == Quota{}
}

const settingVersion = 1

// The flags of a setting.
const (
	flagPaused = 1 << iota
	flagPinnedRate
	flagPinnedParallelism
	flagQuota
	flagPinnedQuota
	flagExpendable
	flagEnd
)

// Append appends the encoding of s: version (1 byte), account and destination (8 bytes each), name,
// flags (1 byte), rate (8 bytes, IEEE 754), parallelism (uvarint), and any quota with its usage.
func (s *Setting) Append(dst []byte) []byte {
	flags := byte(0)
	if s.Paused {
		flags |= flagPaused
	}
	if s.PinnedRate {
		flags |= flagPinnedRate
	}
	if s.PinnedParallelism {
		flags |= flagPinnedParallelism
	}
	if s.Quota != (Quota{}) {
		flags |= flagQuota
	}
	if s.PinnedQuota {
		flags |= flagPinnedQuota
	}
	if s.Expendable {
		flags |= flagExpendable
	}
	dst = append(dst, settingVersion)
	dst = binary.BigEndian.AppendUint64(dst, uint64(s.Account))
	dst = binary.BigEndian.AppendUint64(dst, s.Destination)
	dst = s.Name.Append(dst)
	dst = append(dst, flags)
	dst = binary.BigEndian.AppendUint64(dst, math.Float64bits(s.Rate))
	if dst = binary.AppendUvarint(dst, uint64(s.Parallelism)); flags&flagQuota != 0 {
		dst = s.Used.Append(s.Quota.append(dst))
	}
	return dst
}

// Read decodes a setting from r. Its name aliases r's input.
func (s *Setting) Read(r *wire.Reader) {
	if r.Byte() != settingVersion {
		r.Fail()
	}
	*s = Setting{Account: account.ID(r.Uint64()), Destination: r.Uint64(), Name: ReadName(r)}
	flags := r.Byte()
	if flags >= flagEnd {
		r.Fail()
	}
	s.Paused = flags&flagPaused != 0
	s.PinnedRate = flags&flagPinnedRate != 0
	s.PinnedParallelism = flags&flagPinnedParallelism != 0
	s.Rate = math.Float64frombits(r.Uint64())
	if !(s.Rate == 0 || s.Rate >= MinRate && s.Rate <= MaxRate) { // also rejects NaN
		r.Fail()
	}
	s.Parallelism = r.Int(MaxParallelism)
	s.PinnedQuota, s.Expendable = flags&flagPinnedQuota != 0, flags&flagExpendable != 0
	if flags&flagQuota != 0 {
		s.Quota, s.Used = readQuota(r), ReadUsage(r)
	}
}
