package web

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
)

// ETagOf returns the quoted tag of content.
func ETagOf(content []byte) string {
	sum := sha256.Sum256(content)
	return `"` + hex.EncodeToString(sum[:8]) + `"`
}

// ListsETag reports whether the value of If-None-Match names tag. Proxies mark tags as weak when they
// compress.
func ListsETag(list []byte, tag string) bool {
	for one := range bytes.SplitSeq(list, []byte{','}) {
		one = bytes.TrimSpace(one)
		if string(one) == "*" || string(bytes.TrimPrefix(one, []byte("W/"))) == tag {
			return true
		}
	}
	return false
}
