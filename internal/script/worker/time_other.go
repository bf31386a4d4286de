//go:build !unix

package worker

import "time"

var started = time.Now()

// processTime returns the elapsed time, because Windows counts processor time in steps of 16 ms.
func processTime() time.Duration { return time.Since(started) }
