package bench

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime/pprof"
	"time"

	"github.com/harepost/harepost/internal/schedpolicy"
)

// Child runs one role in the current process. It reads requests from in and writes replies to out,
// one line of JSON each, until in is closed.
//
// The generator and the receiver set SCHED_BATCH for the whole process. The forwarder and the
// trivial server stand in for a measured system and keep the normal policy.
func Child(ctx context.Context, role string, in io.Reader, out io.Writer) error {
	if role == roleGenerator || role == roleReceiver {
		_ = schedpolicy.SetBatch() // the parent makes the same call and reports a failure
	}
	lines := talk{json.NewDecoder(in), json.NewEncoder(out)}
	var err error
	switch role {
	case roleReceiver:
		err = lines.receiver()
	case roleForwarder:
		err = lines.forwarder()
	case roleGenerator:
		err = lines.generator(ctx)
	case roleTrivial:
		err = lines.trivial()
	default:
		err = errors.New("no such role")
	}
	if err != nil {
		return fmt.Errorf("bench: child %q: %w", role, err)
	}
	return nil
}

// talk is the child's end of the pipes to its parent.
type talk struct {
	dec *json.Decoder
	enc *json.Encoder
}

// serve writes ready, then replies to requests until the parent closes the pipe.
func (t talk) serve(ready any, handle func(request) (any, error)) error {
	if err := t.enc.Encode(ready); err != nil {
		return err
	}
	for {
		var r request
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

func (t talk) forwarder() error {
	var o ForwarderOptions
	if err := t.dec.Decode(&o); err != nil {
		return err
	}
	f, err := NewForwarder(o)
	if err != nil {
		return err
	}
	err = t.serve(serverReady{f.Addr()}, func(q request) (any, error) {
		if q.Do == doProfile {
			return struct{}{}, profileSelf(q.Path, q.Duration)
		}
		return nil, fmt.Errorf("unknown request %q", q.Do)
	})
	return errors.Join(err, f.Close())
}

func (t talk) generator(ctx context.Context) error {
	var o GeneratorOptions
	if err := t.dec.Decode(&o); err != nil {
		return err
	}
	var writeErr error
	g, err := Generate(ctx, o, func(far Generating) {
		writeErr = errors.Join(writeErr, t.enc.Encode(generatorSaid{Generating: &far}))
	})
	if err := errors.Join(err, writeErr); err != nil {
		return err
	}
	return t.enc.Encode(generatorSaid{Done: &g})
}

func (t talk) trivial() error {
	if err := t.dec.Decode(new(struct{})); err != nil {
		return err
	}
	s, err := serveTrivial()
	if err != nil {
		return err
	}
	err = t.serve(serverReady{s.addr(0)}, func(q request) (any, error) { return nil, fmt.Errorf("unknown request %q", q.Do) })
	return errors.Join(err, s.close())
}

// profileSelf writes a CPU profile of this process over the next d.
func profileSelf(path string, d time.Duration) error {
	file, err := os.Create(path)
	if err != nil {
		return err
	}
	if err := pprof.StartCPUProfile(file); err != nil {
		return errors.Join(err, file.Close())
	}
	<-time.After(d)
	pprof.StopCPUProfile()
	return file.Close()
}

func (t talk) receiver() error {
	var o ReceiverOptions
	if err := t.dec.Decode(&o); err != nil {
		return err
	}
	r, err := NewReceiver(o)
	if err != nil {
		return err
	}
	err = t.serve(receiverReady{r.Targets(), r.CA(), r.Resolver()}, func(q request) (any, error) { return respond(r, q) })
	return errors.Join(err, r.Close())
}

// respond executes one request from the parent.
func respond(r *Receiver, q request) (any, error) {
	switch q.Do {
	case doMeasure:
		r.Measure()
		return r.Counts(), nil
	case doCounts:
		return r.Counts(), nil
	case doSwitch:
		return r.Counts(), r.Switch(q.Port, q.Behaviour)
	case doProve:
		return r.Counts(), r.Prove(q.Name, q.Text)
	case doRecent:
		if q.Reader < 0 || q.Reader >= recentReaders {
			return nil, fmt.Errorf("unknown latency reader %d", q.Reader)
		}
		return r.Recent(q.Reader), nil
	case doReport:
		return r.report(), nil
	}
	return nil, fmt.Errorf("unknown request %q", q.Do)
}
