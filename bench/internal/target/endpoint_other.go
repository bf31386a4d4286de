//go:build !linux

package target

import (
	"errors"
	"net/netip"
)

func newEndpoint(int, int, netip.AddrPort) (*endpoint, error) { return nil, errors.ErrUnsupported }
func stayOnLoopback(int, int) error                           { return errors.ErrUnsupported }
func (*endpoint) releasePort() error                          { return errors.ErrUnsupported }
