package child

import (
	"cmp"
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/harepost/harepost/bench/internal/load"
)

// A Generator is a running generator process.
type Generator struct {
	Process *Process
	stop    context.CancelFunc
	latest  atomic.Pointer[load.Progress] // its latest progress

	warm     chan struct{} // closed when the warm-up is over
	measured chan struct{} // closed when the measurement is over
	ended    chan struct{} // closed when the fields below are set
	done     load.Result
	CPU      time.Duration
	err      error
}

// StartGenerator starts a generator process, whose load ends when ctx is done. The caller must call Wait.
func StartGenerator(ctx context.Context, child []string, o load.Options) (*Generator, error) {
	ctx, cancel := context.WithTimeout(ctx, o.Warmup+o.Duration+4*load.ResponseWait)
	p, err := Start(ctx, child, RoleGenerator, o, nil)
	if err != nil {
		cancel()
		return nil, err
	}
	g := &Generator{Process: p, stop: cancel, warm: make(chan struct{}), measured: make(chan struct{}), ended: make(chan struct{})}
	g.latest.Store(new(load.Progress))
	go g.listen(ctx) // exits with the process
	return g, nil
}

// listen reads the generator's output until it finishes or exits.
func (g *Generator) listen(ctx context.Context) {
	defer close(g.ended)
	defer g.stop()
	defer context.AfterFunc(ctx, func() { g.send(Request{Do: DoAbort}) })()
	for {
		var msg generatorMessage
		if g.err = g.Process.read("load", &msg); g.err != nil {
			break
		}
		if msg.Done != nil {
			g.done = *msg.Done
			if msg.Error != "" {
				g.err = cmp.Or(ctx.Err(), errors.New(msg.Error))
			}
			break
		}
		if msg.Progress != nil {
			if msg.Progress.Measuring && !g.latest.Load().Measuring {
				close(g.warm)
			}
			if msg.Progress.Measured {
				close(g.measured)
			}
			g.latest.Store(msg.Progress)
		}
	}
	if err := g.Process.Close(); err != nil {
		g.err = err // more informative than the read error
	}
	if state := g.Process.cmd.ProcessState; state != nil {
		g.CPU = state.UserTime() + state.SystemTime()
	}
}

// until waits for reached to be closed. It returns an error if the generator exits first.
func (g *Generator) until(reached <-chan struct{}) error {
	select {
	case <-reached:
		return nil
	case <-g.ended:
	}
	select {
	case <-reached: // both channels were ready
		return nil
	default:
		return cmp.Or(g.err, errors.New("bench: the load ended early"))
	}
}

// WaitWarm waits until the measurement has begun.
func (g *Generator) WaitWarm() error { return g.until(g.warm) }

// WaitMeasured waits until the measurement has ended.
func (g *Generator) WaitMeasured() error { return g.until(g.measured) }

// Stop asks the generator to end its load early. Wait still returns its result.
func (g *Generator) Stop() { g.send(Request{Do: DoStop}) }

// Allow lets a bounded load continue until it has made that many sends.
func (g *Generator) Allow(sends uint64) { g.send(Request{Do: DoAllow, Sends: sends}) }

func (g *Generator) send(r Request) {
	g.Process.mu.Lock()
	defer g.Process.mu.Unlock()
	_ = g.Process.enc.Encode(r) // it may have exited
}

// Progress returns the generator's latest counts.
func (g *Generator) Progress() load.Progress { return *g.latest.Load() }

// Wait waits for the generator to exit and returns its result, which is partial after an error.
func (g *Generator) Wait() (load.Result, error) {
	<-g.ended
	return g.done, g.err
}
