package globals

import (
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"strconv"
	"strings"
	"unicode/utf8"

	"golang.org/x/net/idna"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/unicode"
)

// conversions are the host's functions for web.js, which gets null for an error. In their texts of
// bytes, each character stands for one byte.
var conversions = map[string]func(string) (string, error){
	"btoa": func(text string) (string, error) {
		bytes, err := charmap.ISO8859_1.NewEncoder().String(text)
		return base64.StdEncoding.EncodeToString([]byte(bytes)), err
	},
	"atob": func(text string) (string, error) {
		bytes, err := base64.RawStdEncoding.DecodeString(text)
		if err != nil {
			return "", err
		}
		return charmap.ISO8859_1.NewDecoder().String(string(bytes))
	},
	"encode": func(text string) (string, error) { return charmap.ISO8859_1.NewDecoder().String(text) },
	"decode": func(text string) (string, error) {
		bytes, err := charmap.ISO8859_1.NewEncoder().String(text)
		if err != nil {
			return "", err
		}
		return unicode.UTF8.NewDecoder().String(bytes)
	},
	"domain": domain,
	"ipv6":   ipv6,
}

var (
	errHost = errors.New("invalid host")

	// domainProfile has the options of WHATWG's "domain to ASCII".
	domainProfile = idna.New(idna.MapForLookup(), idna.BidiRule(), idna.StrictDomainName(false), idna.CheckHyphens(false), idna.Transitional(false))
)

// domain returns the host of a URL with a scheme such as https: a name in ASCII, or an IPv4 address.
func domain(name string) (string, error) {
	if utf8.RuneCountInString(name) > 2048 { // Punycode takes quadratic time, and the host cannot be interrupted
		return "", errHost
	}
	name, err := domainToASCII(name)
	if err != nil || name == "" || strings.ContainsFunc(name, func(r rune) bool { return r <= ' ' || strings.ContainsRune("#%/:<>?@[\\]^|\x7f", r) }) {
		return "", errHost
	}
	labels := strings.Split(strings.TrimSuffix(name, "."), ".")
	last := labels[len(labels)-1]
	if _, err := ipv4Number(last); errors.Is(err, strconv.ErrSyntax) && (last == "" || strings.Trim(last, "0123456789") != "") {
		return name, nil
	}
	var address uint64
	for i, label := range labels {
		bits := 8
		if i == len(labels)-1 {
			bits = 32 - 8*i
		}
		n, err := ipv4Number(label)
		if err != nil || i > 3 || n>>bits != 0 {
			return "", errHost
		}
		address = address<<bits | n
	}
	return netip.AddrFrom4([4]byte(binary.BigEndian.AppendUint32(nil, uint32(address)))).String(), nil
}

// domainToASCII converts a name. The standard accepts one in ASCII even if its Punycode is invalid.
func domainToASCII(name string) (string, error) {
	if strings.ContainsFunc(name, func(r rune) bool { return r >= utf8.RuneSelf }) {
		return domainProfile.ToASCII(name)
	}
	return strings.ToLower(name), nil
}

// ipv4Number reads a part of an address, which may be hexadecimal or octal.
func ipv4Number(label string) (uint64, error) {
	if digits, ok := strings.CutPrefix(label, "0x"); ok {
		return strconv.ParseUint("0"+digits, 16, 64)
	}
	if strings.HasPrefix(label, "0") {
		return strconv.ParseUint(label, 8, 64)
	}
	return strconv.ParseUint(label, 10, 64)
}

// ipv6 returns the shortest form of an address in brackets.
func ipv6(name string) (string, error) {
	text, isClosed := strings.CutSuffix(strings.TrimPrefix(name, "["), "]")
	address, err := netip.ParseAddr(text)
	if err != nil || !isClosed || !address.Is6() || address.Zone() != "" {
		return "", errHost
	}
	b := address.As16()
	if address.Is4In6() { // which Go writes with dots
		return fmt.Sprintf("[::ffff:%x:%x]", binary.BigEndian.Uint16(b[12:]), binary.BigEndian.Uint16(b[14:])), nil
	}
	return "[" + address.String() + "]", nil
}
