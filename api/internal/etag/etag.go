// Package etag creates and compares the entity tags of static responses.
package etag

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
)

// Of returns the quoted tag of content.
func Of(content []byte) string {
	sum := sha256.Sum256(content)
	return `"` + hex.EncodeToString(sum[:8]) + `"`
}

// Listed reports whether the value of If-None-Match names tag. Proxies mark tags as weak when they
// compress.
func Listed(list []byte, tag string) bool {
	for one := range bytes.SplitSeq(list, []byte{','}) {
		one = bytes.TrimSpace(one)
		if string(one) == "*" || string(bytes.TrimPrefix(one, []byte("W/"))) == tag {
			return true
		}
	}
	return false
}
