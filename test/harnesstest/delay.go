package harnesstest

import "time"

// InjectDelay lets real time pass where the duration is a test's input: the moment of a kill, or
// the slowness of a receiver. It is for tests of other processes, whose clocks cannot be stepped.
// To wait for something, use harness.Poll.
func InjectDelay(d time.Duration) { time.Sleep(d) }
