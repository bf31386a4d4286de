//go:build !linux

package clock

import "time"

func readSystemClock() Moment { return Moment(time.Now().UnixNano()) }

// RemoveTimerSlack does nothing on this system.
func RemoveTimerSlack() {}

// SleepThread sleeps for d.
func SleepThread(d time.Duration) { time.Sleep(d) }
