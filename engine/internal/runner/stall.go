package runner

import (
	"fmt"
	"strings"
	"time"

	"github.com/harepost/harepost/engine/condition"
)

const (
	// A task is stalled when it has failed or hung for stallPeriods of its periods, but at least for minStall.
	stallPeriods = 3
	minStall     = time.Minute

	watchInterval = 5 * time.Second

	// maxCauseRunes bounds the error in a condition. The log has all of it.
	maxCauseRunes = 500
)

// health is what the runner knows about the steps of a task.
type health struct {
	succeededAt time.Time
	stepping    spell // the running step
	failing     spell // the steps that have failed since the last success
	err         error // of the last of those
	progress    uint64
}

// A spell is a time without success. The zero value is none.
type spell struct {
	since time.Time
	steps int64

	// length is counted in ticks of the watch. So it ignores a leap of the clock, and a pause of the
	// process adds one tick.
	length time.Duration
}

func (s spell) isActive() bool { return !s.since.IsZero() }

func (r *Runner) healthOf(t *task) health {
	r.mu.Lock()
	defer r.mu.Unlock()
	return t.health
}

// watch measures the spells of all tasks until the engine stops.
func (r *Runner) watch() {
	for {
		select {
		case <-time.After(watchInterval):
		case <-r.core.Context().Done():
			return
		}
		full := r.core.Space.IsShort() // commits and compactions then wait for space
		for _, t := range r.tasks {
			r.tick(t, full)
		}
	}
}

func (r *Runner) tick(t *task, diskFull bool) {
	progress := t.advances.Load()
	if t.Progress != nil {
		progress += t.Progress()
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if t.failing.isActive() {
		t.failing.length += watchInterval
	}
	if progress != t.progress || diskFull {
		t.progress, t.stepping.length = progress, 0
	} else if t.stepping.isActive() {
		t.stepping.length += watchInterval
	}
}

// Report is the condition.Reporter of the stalled tasks. It waits for no task.
func (r *Runner) Report(s *condition.Survey) error {
	for _, t := range r.tasks {
		if t.Leader && !r.core.IsLeader() {
			continue
		}
		c := condition.Condition{Kind: condition.TaskStalled, Subject: condition.Subject{Type: condition.OfTask, ID: t.Name}}
		switch h, limit := r.healthOf(t), max(stallPeriods*t.Every, minStall); {
		case h.stepping.length > limit:
			c.Since, c.Cause = h.stepping.since, fmt.Sprintf("The background task %s has begun a step that has not returned.", t.Name)
		case h.failing.length > limit:
			c.Since, c.Count = h.failing.since, h.failing.steps
			c.Cause = fmt.Sprintf("The background task %s keeps failing: %.*s.", t.Name, maxCauseRunes, strings.ReplaceAll(h.err.Error(), "\n", "; "))
		default:
			continue
		}
		s.Add(c)
	}
	return nil
}
