//go:build !linux && !darwin

package api

import "net"

// limitUnsent does nothing: this system has no TCP_NOTSENT_LOWAT.
func limitUnsent(*net.TCPConn) {}
