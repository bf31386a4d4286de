package script

import (
	"cmp"
	"encoding/json/v2"
	"errors"
	"fmt"
	"hash/maphash"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/golang-lru/v2/simplelru"
	"golang.org/x/time/rate"

	"github.com/harepost/harepost/internal/memory"
)

// A Pool runs jobs in child processes, which it starts on first use. It is safe for concurrent use.
//
// Its children form three classes, so that a script cannot delay well-behaved ones:
//
//	proven  scripts whose last job was quick; they keep their compiled code, and run in batches
//	trial   new scripts and previews
//	slow    large payloads, and scripts that have overrun lately; at a lower priority
//
// The first two give a job only a small part of its limits. A job that needs more starts again in
// the third, which it can because a script has no effects.
type Pool struct {
	opts                Options
	proven, trial, slow class
	margin              time.Duration // hardDeadline, except in tests

	plan     atomic.Pointer[Plan] // written under mu
	lost     atomic.Uint64
	lossLogs rate.Sometimes

	confinement confinement

	mu      sync.Mutex
	scripts simplelru.LRUCache[string, standing]  // by Job.Key
	owners  simplelru.LRUCache[uint64, time.Time] // until when their new scripts count as slow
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

// Options configure a Pool.
type Options struct {
	// Program must run package worker for the argument WorkerCommand. If it is empty, every job fails
	// with ErrDisabled.
	Program string

	// Children is the number of children for proven scripts, as far as Memory allows. There are half as
	// many for slow ones, and one for trials.
	Children int

	Memory memory.Source // may be nil
	Logger *slog.Logger
}

// NewPool returns a pool without any child yet.
func NewPool(o Options) *Pool {
	o.Memory = cmp.Or(o.Memory, memory.Unlimited)
	p := &Pool{opts: o, margin: hardDeadline, lossLogs: rate.Sometimes{Interval: time.Minute}}
	p.plan.Store(new(Plan))
	for _, c := range p.classes() {
		c.waiting = make(map[uint64][]*call)
	}
	p.scripts, _ = simplelru.NewLRU[string, standing](rememberedScripts, nil) // fails only for a size below 1
	p.owners, _ = simplelru.NewLRU[uint64, time.Time](rememberedScripts, nil)
	p.followBudget()
	return p
}

// followBudget resizes the classes if the budget calls for another plan.
func (p *Pool) followBudget() {
	plan := PlanFor(p.opts.Children, p.opts.Memory.ScriptBytes())
	if plan == *p.plan.Load() {
		return
	}
	p.mu.Lock()
	p.plan.Store(new(plan))
	surplus := [...][]*child{p.proven.resize(plan.Proven, quickChildBytes), p.trial.resize(plan.Trial, quickChildBytes), p.slow.resize(plan.Slow, plan.SlowBytes)}
	p.mu.Unlock()
	for i, c := range p.classes() {
		for _, old := range surplus[i] {
			c.retire(old)
		}
	}
}

// Lost returns the number of children that have died unexpectedly.
func (p *Pool) Lost() uint64 { return p.lost.Load() }

func (p *Pool) noteLoss(pid int, err error) {
	total := p.lost.Add(1)
	p.lossLogs.Do(func() {
		p.opts.Logger.Warn("a process for scripts has died, and its work starts again in another: if the kernel has killed it, raise the memory limit",
			"pid", pid, "error", err, "total", total)
	})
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
	if p.opts.Program == "" {
		return Result{}, ErrDisabled
	}
	if len(j.Payload) > MaxPayloadBytes {
		return Result{}, &Failure{Reason: fmt.Sprintf("the payload has %d bytes; a transformation takes at most %d", len(j.Payload), MaxPayloadBytes)}
	}
	p.followBudget()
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
		case err == nil: // otherwise the child has died, perhaps for another reason
			p.demote(j)
		}
		break
	}
	return p.runSlowly(stop, j, &Limits{Time: baseTime + forPayload, MemoryBytes: min(memoryFor(len(j.Payload)), p.plan.Load().MaxScriptBytes())})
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
	bytes := int64(quickChildBytes)
	if c == &p.slow {
		bytes = p.plan.Load().SlowBytes
	}
	if taken != nil && (taken.hasExited() || taken.bytes != bytes) {
		taken.dismiss()
		taken = nil
	}
	if taken == nil {
		if taken, own.err = p.startChild(bytes, c == &p.slow); own.err != nil {
			return nil
		}
	}
	calls := []*call{own}
	if c == &p.proven {
		calls = c.batch(own)
	}
	usable := taken.run(calls, func(ended *call) {
		if ended.err == nil && ended.reply.Status < Full {
			p.confinement.note(taken, ended.reply.Unconfined)
		}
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
	text := func() string { return strings.ToValidUTF8(string(r.Body[:min(len(r.Body), maxMessageBytes)]), "") }
	switch {
	case r.Status == Invalid:
		return Result{}, &Failure{Reason: "the transformation failed: " + text(), Logs: res.Logs}
	case r.Status == Threw:
		return Result{}, &Failure{Reason: "the transformation failed", Message: text(), Logs: res.Logs}
	case err != nil:
		return Result{}, &Failure{Reason: "the transformation returned a malformed webhook"}
	}
	if res.Unchanged = r.Status == Unchanged; !res.Unchanged {
		res.Body = r.Body
	}
	if len(r.Warnings) > 0 {
		res.Warnings = strings.SplitN(string(r.Warnings), "\n", 10) // the child is not trusted
	}
	return res, nil
}
