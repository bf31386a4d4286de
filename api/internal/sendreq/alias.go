package sendreq

import "unsafe"

// alias returns b as a string without copying, which saves an allocation for each string of a send.
// The string is valid until b is modified; for request bytes, until the handler returns.
func alias(b []byte) string {
	return unsafe.String(unsafe.SliceData(b), len(b))
}
