package panics

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"testing"
)

func brokenRead() { panic("on purpose") }

func TestGroupPassesPanicToItsWaiterWithTheFirstStack(t *testing.T) {
	var finished atomic.Bool
	err := Catch(func() error {
		var g Group
		g.Go(brokenRead)
		g.Go(func() { finished.Store(true) })
		g.Wait()
		return nil
	})
	if !Is(err) || err.Error() != "panic: on purpose" || !finished.Load() {
		t.Fatalf("the error is %v; the other goroutine has finished: %t", err, finished.Load())
	}
	if logged := fmt.Sprint(Attrs(fmt.Errorf("read: %w", err))...); !strings.Contains(logged, "brokenRead") {
		t.Errorf("the stack lacks the function that panicked: %s", logged)
	}
}

func TestCatchReturnsOrdinaryErrorUnchanged(t *testing.T) {
	err := Catch(func() error { return io.EOF })
	if !errors.Is(err, io.EOF) || Is(err) || len(Attrs(err)) != 2 {
		t.Errorf("the error is %v, with the attributes %v", err, Attrs(err))
	}
}
