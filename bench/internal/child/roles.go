package child

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime/pprof"
	"sync/atomic"
	"time"

	"github.com/prometheus/procfs"

	"github.com/harepost/harepost/bench/internal/customer"
	"github.com/harepost/harepost/bench/internal/forwarder"
	"github.com/harepost/harepost/bench/internal/load"
	"github.com/harepost/harepost/bench/internal/loopback"
	"github.com/harepost/harepost/bench/internal/schedpolicy"
	"github.com/harepost/harepost/bench/internal/target"
	"github.com/harepost/harepost/internal/wake"
)

// Run runs one role in the current process. It reads requests from in and writes replies to out,
// one line of JSON each, until in is closed.
//
// The generator, the receiver and the customer set SCHED_BATCH. The forwarder and the
// trivial server stand in for a measured system and keep the normal policy.
func Run(ctx context.Context, role string, in io.Reader, out io.Writer) error {
	if role == RoleGenerator || role == RoleReceiver || role == RoleCustomer {
		_ = schedpolicy.SetBatch() // the parent makes the same call and reports a failure
	}
	lines := pipe{json.NewDecoder(in), json.NewEncoder(out)}
	var err error
	switch role {
	case RoleReceiver:
		err = lines.receiver()
	case RoleForwarder:
		err = lines.forwarder(ctx)
	case RoleGenerator:
		err = lines.generator(ctx)
	case RoleCustomer:
		err = lines.customer(ctx)
	case RoleTrivial:
		err = lines.trivial()
	default:
		err = errors.New("no such role")
	}
	if err != nil {
		return fmt.Errorf("bench: child %q: %w", role, err)
	}
	return nil
}

// pipe is the child's end of the pipes to its parent.
type pipe struct {
	dec *json.Decoder
	enc *json.Encoder
}

// serve writes ready, then replies to requests until the parent closes the pipe.
func (t pipe) serve(ready any, handle func(Request) (any, error)) error {
	if err := t.enc.Encode(ready); err != nil {
		return err
	}
	for {
		var r Request
		if err := t.dec.Decode(&r); err == io.EOF {
			return nil
		} else if err != nil {
			return err
		}
		a, err := handle(r)
		if err != nil {
			return err
		}
		if err := t.enc.Encode(a); err != nil {
			return err
		}
	}
}

func (t pipe) forwarder(ctx context.Context) error {
	var o forwarder.Options
	if err := t.dec.Decode(&o); err != nil {
		return err
	}
	f, err := forwarder.New(o)
	if err != nil {
		return err
	}
	err = t.serve(ServerReady{f.Addr()}, func(q Request) (any, error) {
		if q.Do == DoProfile {
			return struct{}{}, profileSelf(ctx, q.Path, q.Duration)
		}
		return nil, fmt.Errorf("unknown request %q", q.Do)
	})
	return errors.Join(err, f.Close())
}

func (t pipe) generator(ctx context.Context) error {
	var o load.Options
	if err := t.dec.Decode(&o); err != nil {
		return err
	}
	ctx, abort := context.WithCancel(ctx)
	stopped, stop := context.WithCancel(ctx)
	defer stop()
	o.Stop, o.Allowed = stopped.Done(), new(atomic.Uint64)
	go func() { // exits when the parent closes the pipe, or with the process
		defer abort()
		for q := new(Request); t.dec.Decode(q) == nil && q.Do != DoAbort; {
			if q.Do == DoAllow {
				o.Allowed.Store(q.Sends)
			} else {
				stop()
			}
		}
	}()
	var writeErr error
	g, err := load.Generate(ctx, o, func(latest load.Progress) {
		writeErr = errors.Join(writeErr, t.enc.Encode(generatorMessage{Progress: &latest}))
	})
	last := generatorMessage{Done: &g}
	if err != nil {
		last.Error = err.Error()
	}
	return errors.Join(writeErr, t.enc.Encode(last))
}

func (t pipe) customer(ctx context.Context) error {
	var o customer.Options
	if err := t.dec.Decode(&o); err != nil {
		return err
	}
	n, err := customer.NewNoisy(ctx, o)
	if err != nil {
		return err
	}
	began, usedBefore := time.Now(), 0.0
	err = t.serve(struct{}{}, func(q Request) (_ any, err error) {
		switch q.Do {
		case DoMeasure:
			began = time.Now()
			usedBefore, err = ownCPUSeconds()
			return struct{}{}, errors.Join(err, n.Start(ctx))
		case DoReport:
			used, err := ownCPUSeconds()
			cores := (used - usedBefore) / time.Since(began).Seconds()
			counts, stopErr := n.Stop()
			return CustomerReport{counts, cores}, errors.Join(err, stopErr)
		}
		return nil, fmt.Errorf("unknown request %q", q.Do)
	})
	_, stopErr := n.Stop()
	return errors.Join(err, stopErr)
}

// ownCPUSeconds returns the CPU time of this process.
func ownCPUSeconds() (float64, error) {
	self, err := procfs.Self()
	if err != nil {
		return 0, err
	}
	stat, err := self.Stat()
	return stat.CPUTime(), err
}

func (t pipe) trivial() error {
	if err := t.dec.Decode(new(struct{})); err != nil {
		return err
	}
	s, err := loopback.ServeTrivial()
	if err != nil {
		return err
	}
	err = t.serve(ServerReady{s.Addr(0)}, func(q Request) (any, error) { return nil, fmt.Errorf("unknown request %q", q.Do) })
	return errors.Join(err, s.Close())
}

// profileSelf writes a CPU profile of this process over the next d.
func profileSelf(ctx context.Context, path string, d time.Duration) error {
	file, err := os.Create(path)
	if err != nil {
		return err
	}
	if err := pprof.StartCPUProfile(file); err != nil {
		return errors.Join(err, file.Close())
	}
	_ = wake.After(ctx, d) // the parent knows of an interruption
	pprof.StopCPUProfile()
	return file.Close()
}

func (t pipe) receiver() error {
	var o target.Options
	if err := t.dec.Decode(&o); err != nil {
		return err
	}
	r, err := target.NewReceiver(o)
	if err != nil {
		return err
	}
	err = t.serve(ReceiverReady{r.Targets(), r.CA(), r.Resolver()}, func(q Request) (any, error) { return respond(r, q) })
	return errors.Join(err, r.Close())
}

// respond executes one request from the parent.
func respond(r *target.Receiver, q Request) (any, error) {
	switch q.Do {
	case DoMeasure:
		r.Measure()
		return r.Counts(), nil
	case DoCounts:
		return r.Counts(), nil
	case DoSwitch:
		return r.Counts(), r.Switch(q.Port, q.Behaviour)
	case DoPublishTXT:
		return r.Counts(), r.PublishTXT(q.Name, q.Text)
	case DoRecent:
		if q.Reader < 0 || q.Reader >= target.RecentReaders {
			return nil, fmt.Errorf("unknown latency reader %d", q.Reader)
		}
		return r.Recent(q.Reader), nil
	case DoReport:
		return r.Report(), nil
	}
	return nil, fmt.Errorf("unknown request %q", q.Do)
}
