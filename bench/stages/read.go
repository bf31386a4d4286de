package stages

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"math"

	"github.com/google/pprof/profile"
)

// MaxBytes bounds a profile before and after decompression. A typical one has tens of KiB.
const MaxBytes = 64 << 20

// ErrNoCPUProfile means that the input is not a CPU profile.
var ErrNoCPUProfile = errors.New("not a CPU profile in pprof's format")

// ErrTooLarge means that a profile exceeds MaxBytes.
var ErrTooLarge = fmt.Errorf("longer than %d MiB", MaxBytes>>20)

// Read parses a runtime/pprof CPU profile and breaks it down by stage. It may have no samples.
func Read(r io.Reader) (*Breakdown, error) { return read(r, MaxBytes) }

func read(r io.Reader, limit int64) (*Breakdown, error) {
	data, err := readAll(r, limit)
	if err != nil {
		return nil, fmt.Errorf("stages: read a profile: %w", err)
	}
	// Decompress here: the library has no size limit, and tries legacy formats on unknown input.
	gzipped, err := gzip.NewReader(bytes.NewReader(data))
	if err != nil {
		return nil, fmt.Errorf("stages: %w: %w", ErrNoCPUProfile, err)
	}
	if data, err = readAll(gzipped, limit); err != nil {
		return nil, fmt.Errorf("stages: decompress a profile: %w", err)
	}
	p, err := profile.ParseUncompressed(data)
	if err == nil {
		err = p.CheckValid()
	}
	if err != nil {
		return nil, fmt.Errorf("stages: %w: %w", ErrNoCPUProfile, err)
	}
	value := cpuValue(p)
	if value < 0 {
		return nil, fmt.Errorf("stages: %w: its samples are not of CPU time in nanoseconds", ErrNoCPUProfile)
	}
	if err := checkValues(p, value); err != nil {
		return nil, fmt.Errorf("stages: %w: %w", ErrNoCPUProfile, err)
	}
	return breakDown(p, value), nil
}

// readAll reads all of r, or returns ErrTooLarge after limit bytes.
func readAll(r io.Reader, limit int64) ([]byte, error) {
	data, err := io.ReadAll(io.LimitReader(r, limit+1))
	if err == nil && int64(len(data)) > limit {
		err = ErrTooLarge
	}
	return data, err
}

// cpuValue returns the index of the samples' CPU time, or -1.
func cpuValue(p *profile.Profile) int {
	for i, t := range p.SampleType {
		if t.Type == "cpu" && t.Unit == "nanoseconds" {
			return i
		}
	}
	return -1
}

// checkValues rejects negative samples and a sum that would overflow.
func checkValues(p *profile.Profile, value int) error {
	left := int64(math.MaxInt64)
	for _, s := range p.Sample {
		d := s.Value[value]
		if d < 0 || d > left {
			return fmt.Errorf("invalid sample of %d ns", d)
		}
		left -= d
	}
	return nil
}
