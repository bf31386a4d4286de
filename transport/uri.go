package transport

import "github.com/harepost/harepost/transport/internal/hostname"

// URL returns the request's URL as its receiver sees it, in the request line and the header Host.
func (r *Request) URL() string {
	dest := destination{host: hostname.Normalize(r.Host), port: r.Port, tls: r.Scheme == "https"}
	return string(appendURI(appendHost([]byte(r.Scheme+"://"), dest), r.URI))
}

// appendURI appends a path and query to b. Bytes that RFC 3986 does not allow there, such
// as brackets, are percent-encoded: some servers respond 400 to them. Everything else,
// percent signs too, stays as it is.
func appendURI(b []byte, uri string) []byte {
	const hex = "0123456789ABCDEF"
	begin := 0 // start of the bytes not yet appended
	for i := 0; i < len(uri); i++ {
		if c := uri[i]; !isURIByte[c] {
			b = append(b, uri[begin:i]...)
			b = append(b, '%', hex[c>>4], hex[c&15])
			begin = i + 1
		}
	}
	return append(b, uri[begin:]...)
}

// isURIByte marks the bytes that are allowed in a path or query.
var isURIByte = func() (is [256]bool) {
	for c := '0'; c <= 'z'; c++ {
		is[c] = '0' <= c && c <= '9' || 'A' <= c && c <= 'Z' || 'a' <= c && c <= 'z'
	}
	for _, c := range "-._~%!$&'()*+,;=:@/?" {
		is[c] = true
	}
	return is
}()
