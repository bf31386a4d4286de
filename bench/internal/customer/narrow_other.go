//go:build !linux

package customer

import "syscall"

// narrow does nothing, because benchmarks require Linux.
func narrow(string, string, syscall.RawConn) error { return nil }
