//go:build !linux

package server

import "net"

// refuseNew does nothing on the systems that are only for development.
func refuseNew(*net.TCPListener) error { return nil }
