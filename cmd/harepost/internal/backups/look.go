package backups

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/harepost/harepost/internal/lineage"
)

// lookTimeout leaves time for the commit of its result within 30 s.
const lookTimeout = 28 * time.Second

// look ends the hold of a restored server, unless its original is alive or that cannot be told.
func (s *Scheduler) look(ctx context.Context, l lineage.Lineage) error {
	ctx, stop := s.whileLeader(ctx)
	defer stop()
	timed, cancel := context.WithTimeout(ctx, lookTimeout)
	defer cancel()
	type result struct {
		hold   lineage.Hold
		detail string
	}
	found := make(chan result, 1)
	var looking sync.WaitGroup
	defer looking.Wait()
	looking.Go(func() {
		switch b, isAlive, err := s.findOriginal(timed, &l); {
		case err != nil:
			found <- result{lineage.Unreadable, err.Error()}
		case isAlive:
			found <- result{lineage.Alive, "it has written " + s.Target.Locate(b.name)}
		default:
			found <- result{}
		}
	})
	var r result
	select {
	case r = <-found:
	case <-time.After(lookTimeout + time.Second/2): // a network file system can block for ever
		r = result{lineage.Unreadable, s.Target.Locate("") + " does not respond"}
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	if err := s.Keeper.Settle(ctx, r.hold, r.detail); err != nil {
		return err
	}
	if now := s.Keeper.Current(); now.Hold == lineage.Active {
		s.Logger.Info("the restored server is active")
	} else {
		s.Logger.Error("this server is held as a copy, and sends nothing; if it replaces the original, stop that and run harepost activate",
			"reason", now.Reason(), "detail", now.Detail)
	}
	return nil
}

// findOriginal waits for a heartbeat of the parent, or of a lineage that has taken over from another.
// That is the original too if an old backup was restored. A copy that ran beside its parent is not.
func (s *Scheduler) findOriginal(ctx context.Context, l *lineage.Lineage) (_ beat, isAlive bool, _ error) {
	storeID, err := s.Source.StoreID(ctx)
	if err != nil {
		return beat{}, false, err
	}
	folder := storePrefix + storeID
	if beats, err := readBeats(ctx, s.Target, folder); err == nil && len(beats) == 0 {
		s.Logger.Warn("the backup target has no heartbeat of the original, so nothing shows whether that still runs", "target", s.Target.Locate(folder))
	}
	counts := make(map[string]bool)
	return awaitBeat(ctx, s.Target, folder, func(b beat) bool {
		if _, isKnown := counts[b.lineage]; !isKnown {
			d, _ := readDescriptor(ctx, s.Target, folder, b.lineage) // in doubt it counts
			beats, _ := readBeats(ctx, s.Target, folder)
			counts[b.lineage] = b.lineage == idOf(l.Parent) || d.ID == "" || d.IsSplit || !d.ranBeside(beats)
		}
		return counts[b.lineage]
	})
}

const (
	// A follower tries the target after probeDelay, which spares a node that is about to be elected.
	probeDelay, probeInterval, probeRetry = 3 * time.Second, time.Hour, time.Minute

	probePrefix = ".probe-"
)

// probe tries what a leader does with the target, so that a follower's wrong settings show before it is elected.
func (s *Scheduler) probe(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	name := fmt.Sprintf("%s%08x", probePrefix, rand.Uint32())
	if _, err := s.Target.list(ctx, "", name); err != nil {
		return fmt.Errorf("list %s: %w", s.Target.Locate(""), err)
	}
	if err := s.Target.put(ctx, name, 0, func(io.Writer) error { return nil }); err != nil {
		return fmt.Errorf("write to %s: %w", s.Target.Locate(""), err)
	}
	readErr := readJSON(ctx, s.Target, name, new(any))
	if err := s.Target.remove(ctx, name); err != nil {
		return fmt.Errorf("delete %s: %w", s.Target.Locate(name), err)
	}
	return readErr
}

// keepProbing probes the target while the server is a follower, until ctx ends.
func (s *Scheduler) keepProbing(ctx context.Context) {
	dueAt := time.Now().Add(probeDelay)
	repeat(ctx, pollInterval, func() {
		var err error
		switch {
		case s.Source.IsLeader() || s.Keeper.Current().Hold != lineage.Active:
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
