//go:build !linux && !darwin

package cputime

import "time"

const supported = false

func ofThread() (used time.Duration, ok bool) { return 0, false }
