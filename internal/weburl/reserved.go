package weburl

import (
	"slices"
	"strings"
)

// An endpoint cannot set headers that describe the connection, the body or the signature, or that
// address caches and cloud platforms. These lists include every header that the transport drops.
var (
	reservedHeaders = []string{
		"connection", "expect", "host", "keep-alive", "te", "trailer", "trailers", "transfer-encoding", "upgrade",
		"content-encoding", "content-language", "content-length", "content-location", "content-type",
		"user-agent", "webhook-id", "webhook-signature", "webhook-timestamp",
		"age", "cache-control", "clear-site-data", "expires", "pragma", "warning",
	}
	reservedPrefixes = []string{
		"proxy-", "svix-", "x-harepost-", "x-svix-",
		"x-amz-", "x-amzn-", "x-azure-", "x-fd-", "x-gfe", "x-goog-", "x-google",
	}
)

// IsReservedHeader reports whether an endpoint cannot set a header.
func IsReservedHeader(name string) bool {
	name = strings.ToLower(name)
	return slices.Contains(reservedHeaders, name) || slices.ContainsFunc(reservedPrefixes, func(p string) bool {
		return strings.HasPrefix(name, p)
	})
}

// IsSignatureHeader reports whether a header is one of the three that carry a signature of Standard Webhooks.
func IsSignatureHeader(name string) bool {
	return strings.EqualFold(name, "Webhook-Id") || strings.EqualFold(name, "Webhook-Timestamp") || strings.EqualFold(name, "Webhook-Signature")
}
