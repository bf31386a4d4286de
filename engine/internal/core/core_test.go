package core

import (
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/harepost/harepost/engine/internal/clock"
)

// A stuckLog queues commands and never commits them.
type stuckLog struct{ Log }

func (stuckLog) Append(uint64, []byte, any) error { return nil }

func TestStopAndFailInterruptBackgroundProposals(t *testing.T) {
	cause := errors.New("disk failed")
	for want, end := range map[error]func(*Core){
		ErrClosed: (*Core).Stop,
		cause:     func(c *Core) { c.Fail(cause) },
	} {
		synctest.Test(t, func(t *testing.T) {
			c := New(nil, clock.New(time.Now, nil), slog.Default(), func(error) {})
			c.Log = stuckLog{}
			result := make(chan error)
			go func() { result <- c.Propose(c.Context(), 1, nil) }()
			synctest.Wait()
			end(c)
			if err := <-result; !errors.Is(err, ErrUnknown) {
				t.Errorf("Propose = %v, want ErrUnknown", err)
			}
			if err := c.Err(); !errors.Is(err, want) || c.Context().Err() == nil {
				t.Errorf("Err = %v, context %v; want %v and a canceled context", err, c.Context().Err(), want)
			}
		})
	}
}
