package targeturl

import (
	"errors"
	"net/netip"
	"strconv"
	"strings"
	"unicode/utf8"

	"golang.org/x/net/idna"

	"github.com/harepost/harepost/internal/pasted"
	"github.com/harepost/harepost/internal/weburl"
)

// Bounds of RFC 1035, without the trailing dot.
const (
	MaxHostBytes  = 253
	maxLabelBytes = 63
)

var (
	errHostEmpty  = errors.New("the host is empty")
	errHostLong   = errors.New("the host is longer than 253 characters")
	errHostLabel  = errors.New("the host has an empty label or one longer than 63 characters")
	errHostHyphen = errors.New("a label of the host begins or ends with a hyphen")
	errHostChars  = errors.New("the host has characters that are not allowed in a domain name")
	errHostIDNA   = errors.New("the host is not a valid internationalised domain name")
	errHostNumber = errors.New("the host ends in a number and is not a plain IPv4 address")
	errPortText   = errors.New("the port is not a plain number below 65536")
)

// hostName returns the canonical form of a host name: IDNA-encoded, lower case and without a
// trailing dot. A plain IPv4 address is returned unchanged. Any other name that ends in a number is
// rejected, as in the URL Standard: resolvers read it as an IPv4 address in octal, hexadecimal or
// short notation, which would bypass address checks.
func hostName(name string) (string, error) {
	if name == "" {
		return "", errHostEmpty
	}
	// Limit the work of IDNA encoding. The exact length is checked afterwards.
	if len(name) > 4*MaxHostBytes {
		return "", errHostLong
	}
	if needsIDNA(name) {
		ascii, err := lookupIDNA.ToASCII(name)
		if err != nil || !utf8.ValidString(name) || !isHostText(ascii) { // idna encodes U+FFFD instead
			return "", errHostIDNA
		}
		name = ascii
	} else {
		name = strings.ToLower(name) // returns name itself when it is lower case
	}
	name = strings.TrimSuffix(name, ".")
	last, err := checkLabels(name)
	if err != nil {
		return "", err
	}
	if isNumber(last) && !isPlainIPv4(name) {
		return "", errHostNumber
	}
	return name, nil
}

// lookupIDNA is idna.Lookup with the tolerance of browsers: it allows hyphens as the third and
// fourth character, and leaves the check of ASCII characters to isHostText, which allows
// underscores.
var lookupIDNA = idna.New(idna.MapForLookup(), idna.BidiRule(), idna.StrictDomainName(false), idna.CheckHyphens(false))

// isHostText reports whether all bytes of a lower-case name may be in a host name.
func isHostText(name string) bool {
	for i := 0; i < len(name); i++ {
		if name[i] != '.' && !isHostByte(name[i]) {
			return false
		}
	}
	return true
}

// needsIDNA reports whether name has non-ASCII characters, or an encoded label to validate.
func needsIDNA(name string) bool {
	for i := 0; i < len(name); i++ {
		switch c := name[i]; {
		case c >= 0x80:
			return true
		case (c == 'x' || c == 'X') && len(name)-i >= 4 && strings.EqualFold(name[i:i+4], "xn--"):
			return true
		}
	}
	return false
}

// checkLabels checks the characters and lengths of a lower-case ASCII name and
// returns its last label.
func checkLabels(name string) (last string, err error) {
	if name == "" {
		return "", errHostEmpty
	}
	if len(name) > MaxHostBytes {
		return "", errHostLong
	}
	start := 0
	for i := 0; i <= len(name); i++ {
		if i < len(name) && name[i] != '.' {
			if !isHostByte(name[i]) {
				return "", errHostChars
			}
			continue
		}
		label := name[start:i]
		if label == "" || len(label) > maxLabelBytes {
			return "", errHostLabel
		}
		if label[0] == '-' || label[len(label)-1] == '-' {
			return "", errHostHyphen
		}
		last, start = label, i+1
	}
	return last, nil
}

func isHostByte(c byte) bool {
	return 'a' <= c && c <= 'z' || '0' <= c && c <= '9' || c == '-' || c == '_'
}

// isNumber reports whether a resolver may read label as a number: decimal digits, or 0x followed by
// zero or more hexadecimal digits.
func isNumber(label string) bool {
	digits := "0123456789"
	if hex, ok := strings.CutPrefix(label, "0x"); ok {
		label, digits = hex, "0123456789abcdef"
	}
	return strings.Trim(label, digits) == ""
}

// isPlainIPv4 reports whether name is four decimal numbers without leading
// zeros, the only spelling netip knows.
func isPlainIPv4(name string) bool {
	a, err := netip.ParseAddr(name)
	return err == nil && a.Is4()
}

// underSuffix reports whether name is one of the suffixes or below one.
func underSuffix(name string, suffixes []string) (string, bool) {
	for _, s := range suffixes {
		if rest, ok := strings.CutSuffix(name, s); ok && (rest == "" || strings.HasSuffix(rest, ".")) {
			return s, true
		}
	}
	return "", false
}

// parsePort parses a port in canonical decimal form. It rejects the ports of other protocols unless
// anyPort is set.
func parsePort(s string, anyPort bool) (uint16, error) {
	n, err := strconv.ParseUint(s, 10, 16)
	if err != nil || strconv.FormatUint(n, 10) != s {
		return 0, errPortText
	}
	port := uint16(n)
	if anyPort && port != 0 {
		return port, nil
	}
	if port != 443 && port != 80 && port < 1024 || weburl.IsBadPort(port) {
		return 0, errors.New("the port " + s + " is not allowed; use 443, 80, or one from 1024 that no other protocol owns")
	}
	return port, nil
}

// ParseHost returns the canonical form of a host. The brackets of an IPv6 address are optional.
func ParseHost(value string) (string, error) {
	value = pasted.Unquote(value)
	if strings.Count(value, ":") == 1 || strings.Contains(value, "]:") {
		return "", errors.New("give only the host, without a scheme or a port")
	}
	if strings.Contains(value, ":") && !strings.HasPrefix(value, "[") {
		value = "[" + value + "]"
	}
	name, _, err := targetHost(value, &Rules{Trusted: true})
	return name, err
}

// ParseAuthority sets the host and port of ref from "host" or "host:port".
func ParseAuthority(ref *Target, authority string) error {
	if strings.Count(authority, ":") > 1 && !strings.HasPrefix(authority, "[") {
		authority = "[" + authority + "]" // an IPv6 address without a port
	}
	host, port, err := splitAuthority(authority)
	if err == nil && port != "" {
		ref.Port, err = parsePort(port, true)
	}
	if err == nil {
		ref.Host, _, err = targetHost(host, &Rules{Trusted: true})
	}
	if err == nil && ref.Port == 0 && ref.Scheme != "" {
		ref.Port = map[string]uint16{"https": 443, "http": 80}[ref.Scheme]
	}
	if err == nil && ref.Host == "" {
		err = errors.New("it is empty")
	}
	return err
}

// IsLoopback reports whether "host" or "host:port" names localhost or a loopback address.
func IsLoopback(authority string) bool {
	host, _, err := splitAuthority(authority)
	if err != nil {
		return false
	}
	_, loopback, err := targetHost(host, &Rules{Loopback: true})
	return err == nil && loopback
}
