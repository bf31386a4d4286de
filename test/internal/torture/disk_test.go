//go:build linux

package torture

import (
	"context"
	"errors"
	"testing"

	"golang.org/x/sys/unix"
)

func TestShrinkSucceedsWhileDiskGrows(t *testing.T) {
	used, size, writes := int64(1<<20), int64(0), 3
	err := shrinkToUsed(t.Context(), func() (int64, error) { return used, nil }, func(bytes int64) error {
		if writes > 0 {
			used, writes = used+8<<20, writes-1
		}
		if bytes < used {
			return unix.EINVAL
		}
		size = bytes
		return nil
	})
	if err != nil || size != used {
		t.Errorf("size %d with %d bytes used, want no free space: %v", size, used, err)
	}
}

func TestShrinkReportsLastingRefusal(t *testing.T) {
	for refusal, want := range map[error]int{unix.EPERM: 1, unix.EINVAL: 5} {
		ctx, cancel := context.WithCancel(t.Context())
		calls := 0
		err := shrinkToUsed(ctx, func() (int64, error) { return 1 << 20, nil }, func(int64) error {
			if calls++; calls == 5 {
				cancel()
			}
			return refusal
		})
		cancel()
		if !errors.Is(err, refusal) || calls != want {
			t.Errorf("%v after %d calls, want %v after %d", err, calls, refusal, want)
		}
	}
}
