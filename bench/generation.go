package bench

import (
	"cmp"
	"context"
	"errors"
	"sync/atomic"
	"time"
)

// A generation is a running generator process.
type generation struct {
	part *part
	stop context.CancelFunc
	far  atomic.Pointer[Generating] // its latest progress

	warm     chan struct{} // closed when the warm-up is over
	measured chan struct{} // closed when the measurement is over
	ended    chan struct{} // closed when the fields below are set
	done     Generated
	cpu      time.Duration
	err      error
}

// startGenerator starts a generator process. The caller must call Wait.
func startGenerator(ctx context.Context, child []string, o GeneratorOptions) (*generation, error) {
	ctx, cancel := context.WithTimeout(ctx, o.Warmup+o.Duration+4*answerWait)
	p, err := startPart(ctx, child, roleGenerator, o, nil)
	if err != nil {
		cancel()
		return nil, err
	}
	g := &generation{part: p, stop: cancel, warm: make(chan struct{}), measured: make(chan struct{}), ended: make(chan struct{})}
	g.far.Store(new(Generating))
	go g.listen() // exits with the process
	return g, nil
}

// listen reads the generator's output until it finishes or exits.
func (g *generation) listen() {
	defer close(g.ended)
	defer g.stop()
	for {
		var msg generatorSaid
		if g.err = g.part.hear("load", &msg); g.err != nil {
			break
		}
		if msg.Done != nil {
			g.done = *msg.Done
			break
		}
		if msg.Generating != nil {
			if msg.Generating.Measuring && !g.far.Load().Measuring {
				close(g.warm)
			}
			if msg.Generating.Measured {
				close(g.measured)
			}
			g.far.Store(msg.Generating)
		}
	}
	if err := g.part.close(); err != nil {
		g.err = err // more informative than the read error
	}
	if state := g.part.cmd.ProcessState; state != nil {
		g.cpu = state.UserTime() + state.SystemTime()
	}
}

// until waits for reached to be closed. It returns an error if the generator exits first.
func (g *generation) until(reached <-chan struct{}) error {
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

// warmedUp waits until the measurement has begun.
func (g *generation) warmedUp() error { return g.until(g.warm) }

// waitMeasured waits until the measurement has ended.
func (g *generation) waitMeasured() error { return g.until(g.measured) }

// progress returns the generator's latest counts.
func (g *generation) progress() Generating { return *g.far.Load() }

// wait waits for the generator to exit and returns its result.
func (g *generation) wait() (Generated, error) {
	<-g.ended
	return g.done, g.err
}
