package targeturl

import (
	"errors"
	"hash/maphash"
	"net/netip"
	"strconv"
	"strings"
	"sync/atomic"
	"unicode/utf8"

	"github.com/harepost/harepost/internal/weburl"
)

// A Target is assignable to the engine's, which documents the fields.
type Target = struct {
	URL, Scheme, Host string
	Port              uint16
	URI               string
}

// DefaultPrivateNames is the usual value of Rules.PrivateNames.
var DefaultPrivateNames = []string{"localhost", "local", "internal", "svc", "cluster.local"}

// Rules decide which targets are accepted. They must not change after the first Parse.
type Rules struct {
	AllowHTTP    bool
	Loopback     bool // accept localhost and loopback addresses, also over http
	MaxChars     int
	PrivateNames []string
	Trusted      bool // accept IP addresses, private names, http and any port; the address guard still applies
	AllowsMask   bool // for a URL that cannot have been read from the API, as a script's

	cache targetCache
}

// targetCache is a lock-free, direct-mapped cache of parsed targets, since senders reuse the same
// URLs. It holds at most cacheSlots URLs of up to maxCachedBytes each.
type targetCache [cacheSlots]atomic.Pointer[Target]

const (
	cacheSlots     = 2048
	maxCachedBytes = 512
)

var targetSeed = maphash.MakeSeed()

// Parse parses and validates a target URL, using the cache. The result may alias raw.
func (r *Rules) Parse(raw string) (Target, error) {
	if len(raw) > maxCachedBytes {
		return parseTarget(raw, r)
	}
	slot := &r.cache[maphash.String(targetSeed, raw)%cacheSlots]
	if t := slot.Load(); t != nil && t.URL == raw {
		return *t, nil
	}
	t, err := parseTarget(strings.Clone(raw), r)
	if err == nil && t.URL == raw {
		slot.Store(&t)
	}
	return t, err
}

var errMasked = errors.New("it has " + weburl.Masked + ", which the API shows in place of a secret; give the whole URL, or write a real * as %2A")

var errCredentials = errors.New("it has a user name or password; put credentials into a header")

// parseTarget parses and validates a target URL, which may have neither credentials nor a fragment.
func parseTarget(raw string, rules *Rules) (Target, error) {
	p, err := rules.split(raw)
	if err == nil {
		err = p.checkNoFragment()
	}
	if err != nil {
		return Target{}, err
	}
	if p.userInfo != "" {
		return Target{}, errCredentials
	}
	return p.target(rules)
}

func (p *parts) checkNoFragment() error {
	if p.fragmentAt > 0 {
		return p.refuse(p.fragmentAt, ", which begins a fragment: remove the fragment, or write %23")
	}
	return nil
}

// target checks the parts against the rules. The request is made from the fields of the result and
// never from its URL, so no second parser can find a host that was not checked.
func (p *parts) target(rules *Rules) (Target, error) {
	t := Target{URL: p.plain(), Scheme: p.scheme, Port: 443}
	if len(t.URL) > rules.MaxChars && utf8.RuneCountInString(t.URL) > rules.MaxChars {
		return Target{}, rules.errTooLong()
	}
	if !rules.AllowsMask && weburl.HasMask(p.rest) {
		return Target{}, errMasked
	}
	t.URI = requestURI(p.rest)
	if t.Scheme == "http" {
		t.Port = 80
	}
	host, port, err := splitAuthority(p.authority)
	if err == nil && port != "" {
		t.Port, err = parsePort(port, rules.Trusted)
	}
	var isLoopback bool
	if err == nil {
		t.Host, isLoopback, err = targetHost(host, rules)
	}
	if err != nil {
		return Target{}, p.explain(err)
	}
	if t.Scheme == "http" && !rules.AllowHTTP && !rules.Trusted && !isLoopback {
		return Target{}, ErrOnlyHTTPS
	}
	return t, nil
}

func (r *Rules) errTooLong() error {
	return errors.New("it is longer than " + strconv.Itoa(r.MaxChars) + " characters")
}

// splitAuthority splits "host:port". An IPv6 address keeps its brackets.
func splitAuthority(authority string) (host, port string, err error) {
	colon := strings.LastIndexByte(authority, ':')
	if strings.HasPrefix(authority, "[") {
		end := strings.IndexByte(authority, ']')
		if end < 0 || end+1 < len(authority) && colon != end+1 {
			return "", "", errors.New("the host is not a valid IPv6 address")
		}
		if colon < end {
			return authority, "", nil
		}
	}
	if colon < 0 {
		return authority, "", nil
	}
	if colon == len(authority)-1 {
		return "", "", errors.New("the port is empty")
	}
	return authority[:colon], authority[colon+1:], nil
}

// targetHost returns the canonical form of host if the rules allow it. The engine checks the
// addresses that it resolves to.
func targetHost(host string, rules *Rules) (name string, loopback bool, err error) {
	addr, isAddr := netip.Addr{}, false
	if inner, ok := strings.CutPrefix(host, "["); ok {
		addr, err = netip.ParseAddr(strings.TrimSuffix(inner, "]"))
		// An IPv4-mapped address is only another spelling of an IPv4 address.
		if err != nil || !addr.Is6() || addr.Is4In6() || addr.Zone() != "" {
			return "", false, errors.New("the host is not a valid IPv6 address")
		}
		name, isAddr = addr.String(), true
	} else {
		if name, err = hostName(host); err != nil {
			return "", false, err
		}
		if c := name[len(name)-1]; '0' <= c && c <= '9' {
			addr, err = netip.ParseAddr(name)
			isAddr = err == nil
		}
	}
	if rules.Trusted {
		return name, false, nil
	}
	if isAddr {
		if rules.Loopback && addr.IsLoopback() {
			return name, true, nil
		}
		return "", false, errors.New("the host is an IP address; only names can be verified")
	}
	if name == "localhost" && rules.Loopback {
		return name, true, nil
	}
	if strings.IndexByte(name, '.') < 0 {
		return "", false, errors.New("the host is a single label, which means nothing outside one network")
	}
	if suffix, ok := underSuffix(name, rules.PrivateNames); ok {
		return "", false, errors.New("names under " + suffix + " belong to private networks")
	}
	return name, false, nil
}

// requestURI builds the request target from the path and query. It percent-encodes bytes that HTTP
// does not allow there, and keeps everything else, including existing escapes.
func requestURI(rest string) string {
	illegal := 0
	for i := 0; i < len(rest); i++ {
		if !isURIByte(rest[i]) {
			illegal++
		}
	}
	rooted := strings.HasPrefix(rest, "/")
	if rooted && illegal == 0 {
		return rest
	}
	b := make([]byte, 0, len(rest)+2*illegal+1)
	if !rooted {
		b = append(b, '/')
	}
	for i := 0; i < len(rest); i++ {
		if c := rest[i]; isURIByte(c) {
			b = append(b, c)
		} else {
			const hex = "0123456789ABCDEF"
			b = append(b, '%', hex[c>>4], hex[c&15])
		}
	}
	return string(b)
}

// isURIByte reports whether c needs no escaping. readRest leaves no control character and no '#'.
func isURIByte(c byte) bool {
	switch c {
	case ' ', '\\', '"', '<', '>', '^', '`', '{', '|', '}':
		return false
	}
	return c < 0x80
}

// ParseOperator parses a target from the server's configuration. It accepts any host, but http
// only on loopback or with AllowHTTP.
func ParseOperator(raw string, allowHTTP bool, maxChars int) (Target, error) {
	t, userInfo, err := (&Rules{Trusted: true, MaxChars: maxChars}).ParseEndpoint(raw)
	switch {
	case err != nil:
		return Target{}, err
	case userInfo != "":
		return Target{}, errCredentials
	case t.Scheme == "http" && !allowHTTP && !isLoopbackHost(t.Host):
		return Target{}, ErrOnlyHTTPS
	}
	return t, nil
}

// ErrOnlyHTTPS is the error for an http URL where the rules forbid one.
var ErrOnlyHTTPS = errors.New("only https targets are allowed")

func isLoopbackHost(host string) bool {
	a, err := netip.ParseAddr(host)
	return host == "localhost" || err == nil && a.IsLoopback()
}
