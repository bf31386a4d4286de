package sendreq

import "unsafe"

// alias returns b as a string without copying, which saves an allocation for each string of a send.
// The string is valid until b is modified; for request bytes, until the handler returns.
func alias(b []byte) string {
	return unsafe.String(unsafe.SliceData(b), len(b))
}

// Keep copies the parts into one string that is valid until Release, usually without allocating.
func (r *Request) Keep(parts ...[]byte) string {
	start := len(r.Scratch)
	for _, part := range parts {
		r.Scratch = append(r.Scratch, part...)
	}
	return alias(r.Scratch[start:])
}
