package transport

import (
	"errors"
	"fmt"
	"net/netip"
	"strconv"
	"strings"

	"github.com/harepost/harepost/transport/internal/hostname"
)

// maxBypassRules bounds a bypassList, which is searched from start to end.
const maxBypassRules = 1000

// A bypassList holds the targets that are reached without the proxy. It chooses the route only:
// the address guard applies to both routes.
type bypassList []bypassRule

// A bypassRule matches a range of addresses, or names. With neither it matches every host.
type bypassRule struct {
	addresses netip.Prefix
	suffix    string // a domain after a dot; it matches the subdomains
	name      string
	port      uint16 // 0: any
}

// WithBypass returns a copy of p that is not used for the given hosts. These are resolved, checked
// and connected to as without a proxy. Each list has entries as in NO_PROXY, between commas or
// spaces, and each entry may end in :PORT.
//
//	example.com             this name and its subdomains
//	.example.com            only its subdomains; also *.example.com
//	10.1.2.3, 10.0.0.0/8    these addresses; also names that have them, unless the proxy resolves
//	*                       every host
func (p *Proxy) WithBypass(lists ...string) (*Proxy, error) {
	entries := strings.Fields(strings.ReplaceAll(strings.Join(lists, " "), ",", " "))
	if len(entries) > maxBypassRules {
		return nil, fmt.Errorf("has %d entries, more than %d: use domains and ranges", len(entries), maxBypassRules)
	}
	var list bypassList
	for _, entry := range entries {
		if strings.Contains(entry, "@") { // not quoted, because it may have a password
			return nil, errors.New("has an entry with an @: give only hosts, such as example.com")
		}
		rule, err := parseBypassRule(entry)
		if err != nil {
			return nil, fmt.Errorf("%.300q %w", entry, err)
		}
		list = append(list, rule)
	}
	with := *p
	with.bypass = &list
	return &with, nil
}

func parseBypassRule(entry string) (rule bypassRule, err error) {
	if strings.Contains(entry, "://") {
		return rule, errors.New("is a URL: give only its host, such as example.com or example.com:8443")
	}
	host := entry
	if i := strings.LastIndexByte(entry, ':'); i > 0 && (entry[i-1] == ']' || strings.IndexByte(entry, ':') == i) {
		port, err := strconv.ParseUint(entry[i+1:], 10, 16)
		if err != nil || port == 0 {
			return rule, errors.New("has no port from 1 to 65535 after its colon")
		}
		host, rule.port = entry[:i], uint16(port)
	}
	if host = hostname.Normalize(host); host == "*" {
		return rule, nil
	}
	if addr, ok := ParseLiteral(host); ok && addr.Zone() == "" {
		rule.addresses = unmapPrefix(netip.PrefixFrom(addr, addr.BitLen()))
		return rule, nil
	}
	if prefix, err := netip.ParsePrefix(host); err == nil {
		if prefix != prefix.Masked() {
			return rule, fmt.Errorf("has bits set beyond /%d: did you mean %s?", prefix.Bits(), prefix.Masked())
		}
		rule.addresses = unmapPrefix(prefix)
		return rule, nil
	}
	switch {
	case strings.HasPrefix(host, "*."):
		rule.suffix = host[1:]
	case strings.HasPrefix(host, "."):
		rule.suffix = host
	default:
		rule.suffix, rule.name = "."+host, host
	}
	if !hostname.Valid(rule.suffix[1:]) {
		return rule, errors.New("is not an ASCII name, an address or a range: write it like example.com, .example.com, 10.1.2.3, 10.0.0.0/8 or [fd00::1]:8443")
	}
	return rule, nil
}

// has reports whether host, in normal form, or its address is in the list. addr may be invalid,
// and l may be nil.
func (l *bypassList) has(host string, addr netip.Addr, port uint16) bool {
	if l == nil {
		return false
	}
	for i := range *l {
		switch rule := &(*l)[i]; {
		case rule.port != 0 && rule.port != port:
		case rule.addresses.IsValid():
			if rule.addresses.Contains(addr) {
				return true
			}
		case host == rule.name || strings.HasSuffix(host, rule.suffix):
			return true
		}
	}
	return false
}
