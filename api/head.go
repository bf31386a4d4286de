package api

import (
	"bytes"
	"strings"

	"golang.org/x/net/http/httpguts"
)

// tokenBytes marks the bytes that are allowed in a header name.
var tokenBytes = func() (table [256]bool) {
	for c := range table {
		table[c] = c < 0x80 && httpguts.IsTokenRune(rune(c))
	}
	return table
}()

// ambiguousTarget reports whether fasthttp takes the first segment of a request's path for a host. A
// proxy does not, and so would let //console/metrics?:// pass as a path below /console.
func ambiguousTarget(target []byte) bool {
	return bytes.HasPrefix(target, []byte("//")) && bytes.Contains(target, []byte("://"))
}

// errPathLeavesAPI is the response to a path for which leavesAPI is true.
var errPathLeavesAPI = malformedHTTP(`the ".." segments of its path, encoded or not, lead out of this API, so a proxy could take it for another path: remove them`)

var dotsAndSlashes = strings.NewReplacer("%2e", ".", "%2E", ".", "%2f", "/", "%2F", "/")

// leavesAPI reports whether normalising a path would climb out of the API at root, even for a moment.
// A proxy such as nginx chooses its rule by the decoded and normalised path, but forwards the raw one.
// It would so let /v1/x/..%2f..%2fin pass as a public path. Without a root, the API is the first segment.
func leavesAPI(root string, path []byte) bool {
	if bytes.IndexByte(path, '%') < 0 && !bytes.Contains(path, []byte("..")) {
		return false
	}
	depth, rootDepth := 0, max(strings.Count(root, "/"), 1)
	for segment := range strings.SplitSeq(dotsAndSlashes.Replace(string(path)), "/") {
		switch segment {
		case "", ".":
		case "..":
			depth--
			if depth < rootDepth {
				return true
			}
		default:
			depth++
		}
	}
	return false
}

// ambiguousHead reports whether a proxy could parse the raw headers differently: they have a folded
// line, an invalid name, or both Content-Length and Transfer-Encoding. fasthttp accepts these, as
// RFC 9112 permits. Rejecting them, which it also permits, prevents request smuggling.
func ambiguousHead(raw []byte) bool {
	length, encoding := false, false
	for len(raw) > 0 && raw[0] != '\r' && raw[0] != '\n' {
		end := bytes.IndexByte(raw, '\n')
		if end < 0 {
			return true
		}
		n := 0
		for n < end && tokenBytes[raw[n]] {
			n++
		}
		if n == 0 || raw[n] != ':' {
			return true
		}
		name := raw[:n]
		switch {
		case n == len("Content-Length"):
			length = length || bytes.EqualFold(name, []byte("Content-Length"))
		case n == len("Transfer-Encoding"):
			encoding = encoding || bytes.EqualFold(name, []byte("Transfer-Encoding"))
		}
		raw = raw[end+1:]
	}
	return length && encoding
}
