package dnsclient

import (
	"context"
	"errors"
	"strings"

	"github.com/harepost/harepost/transport/internal/hostname"
)

// Addresses returns the addresses of a normalized name. The resolv.conf search list applies only
// to local names, such as "orders" in Compose or "orders.shop.svc" in Kubernetes.
func (c *Client) Addresses(ctx context.Context, name string) (Answer, error) {
	if c.system == nil || !hostname.IsLocal(name) {
		return c.addresses(ctx, name)
	}
	var a Answer
	err := ErrNoRecord
	for _, candidate := range searchNames(name, c.system.search()) {
		if a, err = c.addresses(ctx, candidate); !errors.Is(err, ErrNoRecord) {
			break
		}
	}
	return a, err
}

// searchNames returns the absolute names to try for a local name, in the C library's order: the
// name itself is first if it has a dot, and last otherwise.
func searchNames(name string, suffixes []string) []string {
	names := make([]string, 0, len(suffixes)+1)
	for _, suffix := range suffixes {
		if full := name + "." + suffix; len(full) <= 253 {
			names = append(names, full)
		}
	}
	if strings.Contains(name, ".") {
		return append([]string{name}, names...)
	}
	return append(names, name)
}
