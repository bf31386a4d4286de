package script

import (
	"errors"
	"fmt"
	"hash/maphash"
	"strings"
	"sync"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/hashicorp/golang-lru/v2/simplelru"
)

// A Pool runs jobs in child processes, which it starts on first use. It is safe for concurrent use.
//
// Its children form three classes, so that a script cannot delay well-behaved ones:
//
//	proven  scripts whose last job was quick; they keep their interpreters, and run in batches
//	trial   new scripts and previews
//	slow    large payloads, and scripts that have overrun lately; at a lower priority
//
// The first two give a job only a small part of its limits. A job that needs more starts again in
// the third, which it can because a script has no effects.
type Pool struct {
	program             string
	proven, trial, slow class

	mu      sync.Mutex
	scripts *simplelru.LRU[string, standing]  // by Job.Key
	owners  *simplelru.LRU[uint64, time.Time] // until when their new scripts count as slow
}

// A standing is the recent behavior of an endpoint's script.
type standing struct {
	proven    uint64        // the hash of the code that was quick
	cost      time.Duration // a maximum of its quick jobs that decays
	slowUntil time.Time
	overruns  int
}

// What counts as quick, and for how long a job that is not affects the next ones.
const (
	quickTime         = 10 * time.Millisecond // and a part of timePerMiB
	quickMemory       = 4 << 20
	quickPayloadBytes = 128 << 10
	slowTime          = time.Minute

	rememberedScripts = 1 << 16
)

var codeSeed = maphash.MakeSeed()

// NewPool returns a pool with that many children for proven scripts, half as many for slow ones, and
// one for trials. program must run package worker for the argument WorkerCommand. If it is empty,
// every job fails with ErrDisabled.
func NewPool(program string, children int) *Pool {
	p := &Pool{program: program}
	p.proven.free, p.trial.free, p.slow.free = children, 1, max(children/2, 1)
	for _, c := range p.classes() {
		c.waiting = make(map[uint64][]*call)
	}
	p.scripts, _ = simplelru.NewLRU[string, standing](rememberedScripts, nil) // fails only for a size below 1
	p.owners, _ = simplelru.NewLRU[uint64, time.Time](rememberedScripts, nil)
	return p
}

func (p *Pool) classes() [3]*class { return [...]*class{&p.proven, &p.trial, &p.slow} }

// Close stops the children. Later jobs fail with ErrBusy.
func (p *Pool) Close() {
	for _, c := range p.classes() {
		c.close()
	}
}

// Run runs a job. The error is a *Failure if the script is at fault. It is ErrBusy if the job has
// not had its turn within ten seconds, or before stop is closed.
func (p *Pool) Run(stop <-chan struct{}, j *Job) (Result, error) {
	if p.program == "" {
		return Result{}, ErrDisabled
	}
	if len(j.Payload) > MaxPayloadBytes {
		return Result{}, &Failure{Reason: fmt.Sprintf("the payload has %d bytes; a transformation takes at most %d", len(j.Payload), MaxPayloadBytes)}
	}
	code, forPayload := maphash.String(codeSeed, j.Code), timePerMiB*time.Duration(len(j.Payload))>>20
	for c, cost := p.classOf(j, code); c != &p.slow; c, cost = p.classOf(j, code) {
		began := time.Now()
		r, err := p.runIn(c, stop, &call{job: j, code: code, limits: Limits{quickTime + forPayload, quickMemory, c == &p.proven}, cost: cost})
		switch {
		case errors.Is(err, errMoved):
			continue
		case errors.Is(err, ErrBusy):
			return Result{}, err
		case err == nil && r.Status <= Threw:
			p.note(j, func(s *standing) { *s = standing{proven: code, cost: max(r.Used, s.cost*3/4)} })
			res, err := decodeResult(&r)
			res.Queued = max(time.Since(began)-r.Used, 0)
			return res, err
		case err == nil: // otherwise the child may have been killed while it was idle
			p.demote(j)
		}
		break
	}
	return p.runSlowly(stop, j, &Limits{Time: baseTime + forPayload, MemoryBytes: baseMemory + memoryPerByte*len(j.Payload)})
}

func (p *Pool) runSlowly(stop <-chan struct{}, j *Job, limits *Limits) (Result, error) {
	r, err := p.runIn(&p.slow, stop, &call{job: j, limits: *limits})
	if errors.Is(err, errCrashed) {
		r, err = p.runIn(&p.slow, stop, &call{job: j, limits: *limits})
	}
	var failure *Failure
	switch {
	case errors.Is(err, errDeadline): // it has not had the processor for long enough
		return Result{}, ErrBusy
	case errors.Is(err, errCrashed):
		failure = &Failure{Reason: "the transformation crashed its process"}
	case err != nil:
		return Result{}, err
	case r.Status > Threw:
		failure = r.Status.failure(limits)
	default:
		p.note(j, func(s *standing) { s.overruns = 0 })
		return decodeResult(&r)
	}
	p.demote(j)
	failure.Overruns = 1
	p.note(j, func(s *standing) { s.overruns++; failure.Overruns = s.overruns })
	return Result{}, failure
}

var errMoved = errors.New("script: the job belongs to another class by now")

// runIn runs a call in a child of a class.
func (p *Pool) runIn(c *class, stop <-chan struct{}, own *call) (Reply, error) {
	for {
		if taken, ok := c.take(own, stop); ok {
			c.give(p.runWith(c, taken, own))
		}
		if own.err != errNotRun {
			return own.reply, own.err
		}
	}
}

// runWith runs a call that has its turn, and returns the child to keep. Either child may be nil.
func (p *Pool) runWith(c *class, taken *child, own *call) *child {
	if c == &p.trial { // an earlier job of a script decides for those that wait behind it
		if now, _ := p.classOf(own.job, own.code); now != c {
			own.err = errMoved
			return taken
		}
	}
	if taken == nil {
		args := []string{WorkerCommand}
		if c == &p.slow {
			args = append(args, LowPriority)
		}
		if taken, own.err = startChild(p.program, args...); own.err != nil {
			return nil
		}
	}
	calls := []*call{own}
	if c == &p.proven {
		calls = c.batch(own)
	}
	usable := taken.run(calls, func(ended *call) {
		if ended != own {
			close(ended.turn)
		}
	})
	if !usable {
		taken.stop()
		return nil
	}
	return taken
}

func (p *Pool) classOf(j *Job, code uint64) (_ *class, cost time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	s, _ := p.scripts.Get(j.Key)
	if len(j.Payload) > quickPayloadBytes {
		return &p.slow, 0
	} else if s.proven == code {
		return &p.proven, s.cost
	}
	if ownerUntil, _ := p.owners.Get(j.Owner); time.Until(s.slowUntil) > 0 || time.Until(ownerUntil) > 0 {
		return &p.slow, 0
	}
	return &p.trial, 0
}

// note changes the standing of a job's script. A preview has none.
func (p *Pool) note(j *Job, change func(*standing)) {
	if j.Key == "" {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	s, _ := p.scripts.Get(j.Key)
	change(&s)
	p.scripts.Add(j.Key, s)
}

// demote sends a job's script, and its owner's unproven ones, to the slow class for a while.
func (p *Pool) demote(j *Job) {
	until := time.Now().Add(slowTime)
	p.note(j, func(s *standing) { s.proven, s.slowUntil = 0, until })
	p.mu.Lock()
	defer p.mu.Unlock()
	p.owners.Add(j.Owner, until)
}

// maxMessageBytes bounds the text of an exception.
const maxMessageBytes = 1 << 10

// decodeResult reads a reply, whose content the script may have chosen freely.
func decodeResult(r *Reply) (res Result, err error) {
	err = json.Unmarshal(r.Head, &res)
	switch {
	case r.Status == Threw:
		message := strings.ToValidUTF8(string(r.Body[:min(len(r.Body), maxMessageBytes)]), "")
		return Result{}, &Failure{Reason: "the transformation failed", Message: message, Logs: res.Logs}
	case err != nil:
		return Result{}, &Failure{Reason: "the transformation returned a malformed webhook"}
	}
	if res.Unchanged = r.Status == Unchanged; !res.Unchanged {
		res.Body = r.Body
	}
	return res, nil
}
