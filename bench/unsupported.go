//go:build !linux

package bench

import (
	"net/netip"
	"time"
)

// This file lets the package compile on systems where Measure returns errNeedsLinux.

func systemClock() moment         { return moment(time.Now().UnixNano()) }
func removeTimerSlack()           {}
func sleepThread(d time.Duration) { time.Sleep(d) }

func allocatedBytes(string) (uint64, error) { return 0, errNeedsLinux }
func filesystem(string) string              { return "unknown" }
func findDisk(dir string) disk              { return disk{dir: dir} }
func (disk) flush() error                   { return errNeedsLinux }

func newDoor(int, int, netip.AddrPort) (*door, error) { return nil, errNeedsLinux }
func stayOnLoopback(int, int) error                   { return errNeedsLinux }
func (*door) releasePort() error                      { return errNeedsLinux }
