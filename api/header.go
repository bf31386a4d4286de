package api

import "strings"

// isStripped reports whether a sender's header is removed from the delivery. That applies to
// hop-by-hop and framing headers, credentials, and the headers that Harepost sets itself.
func isStripped(name string) bool {
	// Convert to lower case on the stack. The buffer is longer than every name and prefix below.
	var buf [len("transfer-encoding") + 1]byte
	n := copy(buf[:], name)
	for i, c := range buf[:n] {
		if 'A' <= c && c <= 'Z' {
			buf[i] = c + 'a' - 'A'
		}
	}
	lower := buf[:n]
	switch string(lower) {
	case "host", "content-length", "connection", "keep-alive", "te", "trailer",
		"transfer-encoding", "upgrade", "expect", "authorization", "cookie":
		return true
	}
	return hasPrefix(lower, "proxy-") || hasPrefix(lower, "x-harepost-") || hasPrefix(lower, "webhook-")
}

func hasPrefix(b []byte, prefix string) bool {
	return len(b) >= len(prefix) && string(b[:len(prefix)]) == prefix
}

func isContentType(name string) bool {
	return len(name) == len("Content-Type") && strings.EqualFold(name, "Content-Type")
}
