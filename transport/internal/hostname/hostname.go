// Package hostname normalizes and classifies host names, so that the address guard and the DNS
// client agree about them.
package hostname

import "strings"

// Normalize returns host in lower case, without a trailing dot, and without
// the brackets of an IPv6 literal. It allocates only for upper case.
func Normalize(host string) string {
	if n := len(host); n > 1 && host[n-1] == '.' {
		host = host[:n-1]
	}
	if n := len(host); n > 2 && host[0] == '[' && host[n-1] == ']' {
		host = host[1 : n-1]
	}
	return strings.ToLower(host)
}

// Valid reports whether host, in lower case and without trailing dot, is a name
// in plain host characters that does not end in a number. The last rule refuses 127.1,
// 0x7f.0.0.1 and their like, which some resolvers take for addresses.
func Valid(host string) bool {
	if len(host) == 0 || len(host) > 253 {
		return false
	}
	label := 0
	for i := 0; i < len(host); i++ {
		c := host[i]
		switch {
		case c == '.':
			if label == 0 {
				return false
			}
			label = 0
			continue
		case 'a' <= c && c <= 'z', '0' <= c && c <= '9', c == '-', c == '_':
		default:
			return false
		}
		label++
		if label > 63 {
			return false
		}
	}
	return label > 0 && !numeric(host[strings.LastIndexByte(host, '.')+1:])
}

// numeric reports whether a label is a number in the sense of the WHATWG URL
// standard: digits, or 0x and hexadecimal digits.
func numeric(label string) bool {
	digits := label
	hex := strings.HasPrefix(label, "0x")
	if hex {
		digits = label[2:]
	}
	for i := 0; i < len(digits); i++ {
		c := digits[i]
		isDecimal, isHexLetter := '0' <= c && c <= '9', hex && 'a' <= c && c <= 'f'
		if !isDecimal && !isHexLetter {
			return false
		}
	}
	return true
}

// localSuffixes are the suffixes of names in private networks.
var localSuffixes = []string{".localhost", ".local", ".internal", ".svc", ".home.arpa"}

// IsLocal reports whether host has a meaning only inside a network.
func IsLocal(host string) bool {
	if !strings.Contains(host, ".") {
		return true
	}
	for _, s := range localSuffixes {
		if strings.HasSuffix(host, s) {
			return true
		}
	}
	return false
}
