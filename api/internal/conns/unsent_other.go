//go:build !linux && !darwin

package conns

import "net"

// limitUnsent does nothing: this system has no TCP_NOTSENT_LOWAT.
func limitUnsent(*net.TCPConn) {}
