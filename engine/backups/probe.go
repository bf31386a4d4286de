package backups

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"time"

	"github.com/harepost/harepost/engine/lineage"
)

const (
	// A follower first probes the target after probeDelay, so that a node that is about to be elected
	// makes no probe. It probes again after probeInterval, or after probeRetry if the probe has failed.
	probeDelay, probeInterval, probeRetry = 3 * time.Second, time.Hour, time.Minute

	probePrefix = ".probe-"
)

// probe lists the target, and writes, reads and deletes an empty file there, as a leader must be able
// to. This reveals a follower's wrong settings before the follower is elected.
func (s *Scheduler) probe(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	name := fmt.Sprintf("%s%08x", probePrefix, rand.Uint32())
	if _, err := s.Target.list(ctx, "", span{prefix: name}); err != nil {
		return fmt.Errorf("list %s: %w", s.Target.Locate(""), err)
	}
	if err := s.Target.put(ctx, name, 0, func(io.Writer) error { return nil }); err != nil {
		return fmt.Errorf("write to %s: %w", s.Target.Locate(""), err)
	}
	readErr := readJSON(ctx, s.Target, name, new(any))
	if err := s.Target.remove(ctx, name); err != nil {
		return deleteError{s.Target.Locate(name), err}
	}
	return readErr
}

// keepProbing probes the target while the server is a follower, until ctx ends.
func (s *Scheduler) keepProbing(ctx context.Context) {
	dueAt := time.Now().Add(probeDelay)
	repeat(ctx, pollInterval, func() {
		var err error
		switch {
		case s.Source.IsLeader() || s.Lineages.Current().Mode != lineage.Active:
			dueAt = time.Now().Add(probeDelay)
		case time.Now().Before(dueAt):
			return
		default:
			dueAt = time.Now().Add(probeInterval)
			if err = s.probe(ctx); err != nil {
				dueAt = time.Now().Add(probeRetry)
			}
		}
		if ctx.Err() == nil {
			s.update(func(*progress) {
				s.probes.note(err, s.Logger, "use the backup target, which this node needs as the leader")
			})
		}
	})
}
