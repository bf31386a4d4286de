package backups

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/harepost/harepost/engine/lineage"
)

// This file has the checks that keep a restored server and its original from both being active. The
// original is the server whose backups were restored. A restored server takes over, which means that it
// becomes active by itself, if its original has stopped writing heartbeats. It is then the original's
// successor.

const (
	// checkTimeout bounds the wait for a heartbeat. It leaves time to commit the result within 30 s.
	checkTimeout = 28 * time.Second

	// lookupTimeout is how long a target that hangs can delay the start of a server.
	lookupTimeout = 3 * time.Second
)

// within returns the result of read, or an error shortly after the timeout. It does not wait for
// read to end, because a network file system can block for ever.
func within[T any](ctx context.Context, t Target, timeout time.Duration, read func(context.Context) (T, error)) (T, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var value T
	done := make(chan error, 1)
	go func() {
		var err error
		value, err = read(ctx)
		done <- err
	}()
	select {
	case err := <-done:
		return value, err
	case <-time.After(timeout + time.Second/2):
		var zero T
		return zero, fmt.Errorf("%s does not respond", t.Locate(""))
	}
}

// checkOriginal decides whether a restored server becomes active.
func (s *Scheduler) checkOriginal(ctx context.Context, l lineage.Lineage) error {
	storeID, err := s.Source.StoreID(ctx)
	result, detail := lineage.Active, ""
	if err == nil {
		result, detail, err = s.examineOriginal(ctx, storePrefix+storeID, l)
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if err != nil {
		s.Logger.Error("the restored server cannot read the backup target", "error", err)
		result, detail = lineage.TargetUnreadable, l.Detail // the check at the next start needs it
	}
	return s.finishCheck(ctx, result, detail)
}

// examineOriginal returns the mode for a restored server. If that is Active, it records the takeover in the target.
func (s *Scheduler) examineOriginal(ctx context.Context, storeFolder string, l lineage.Lineage) (_ lineage.Mode, detail string, _ error) {
	proof, err := within(ctx, s.Target, checkTimeout, func(ctx context.Context) (string, error) {
		return s.awaitOriginal(ctx, storeFolder, l.Parent)
	})
	if err != nil || proof != "" {
		return lineage.OriginalAlive, "the original has written " + s.Target.Locate(proof), err
	}
	if l.Detail == lineage.WantsLatest {
		proof, err = within(ctx, s.Target, requestTimeout, func(ctx context.Context) (string, error) {
			return findNewerData(ctx, s.Target, lineageFolder(storeFolder, idOf(l.Parent)), l.Index)
		})
		if err != nil || proof != "" {
			return lineage.OriginalAhead, "the newer data is in " + s.Target.Locate(proof), err
		}
	}
	l.Mode, l.Detail = lineage.Active, ""
	_, err = within(ctx, s.Target, lookupTimeout, func(ctx context.Context) (struct{}, error) {
		beats, err := readBeats(ctx, s.Target, storeFolder)
		if err == nil {
			err = putDescriptor(ctx, s.Target, storeFolder, descriptor{Lineage: l, TookOver: true}, beats)
		}
		return struct{}{}, err
	})
	if err != nil {
		s.Logger.Warn("the takeover was not recorded in the backup target, so the original would deliver if it came back", "error", err)
	}
	return lineage.Active, "", nil
}

// awaitOriginal waits for a new heartbeat from the original, and returns its name, or "" if none
// appears. A heartbeat of the parent lineage counts. So does a heartbeat of a lineage that has taken
// over from another lineage, because its server is the real original if an old backup was restored. A
// heartbeat does not count if it comes from a restored server that was activated while its own original
// kept running.
func (s *Scheduler) awaitOriginal(ctx context.Context, storeFolder, parent string) (string, error) {
	if beats, err := readBeats(ctx, s.Target, storeFolder); err == nil && len(beats) == 0 {
		s.Logger.Warn("the backup target has no heartbeat of the original, so nothing shows whether that still runs", "target", s.Target.Locate(storeFolder))
	}
	counts := make(map[string]bool)
	b, _, err := awaitBeat(ctx, s.Target, storeFolder, func(b beat) bool {
		if _, isKnown := counts[b.lineage]; !isKnown {
			d, _ := readDescriptor(ctx, s.Target, storeFolder, b.lineage) // if unreadable, b counts
			beats, _ := readBeats(ctx, s.Target, storeFolder)
			counts[b.lineage] = b.lineage == idOf(parent) || d.ID == "" || d.IsSplit || !d.ranBeside(beats)
		}
		return counts[b.lineage]
	})
	return b.name, err
}

// findNewerData checks whether the lineage in folder has data beyond a log index. It returns the name
// of a part or folder with such data, or "". Commands without a time do not count, because even an idle
// server writes them.
func findNewerData(ctx context.Context, t Target, folder string, index uint64) (name string, err error) {
	var h history
	if h.series, err = readSeries(ctx, t, folder); err != nil {
		return "", err
	}
	if err := h.readEnd(ctx, t); err != nil {
		return "", err
	}
	decoder := newDecoder()
	defer decoder.Close()
	for _, next := range longestLine(h.parts, index) {
		p := &fetched{part: next}
		if err := (&Choice{target: t}).fetch(ctx, decoder, p); err != nil {
			return "", err
		}
		if p.damage != nil || p.early > index {
			return p.name, nil
		}
		index = p.last.index
	}
	if h.lastIndex() > index { // beyond a gap, or only in a backup
		return folder, nil
	}
	return "", nil
}

// HasSuccessor reports whether a successor of the lineage may be running. A successor is a server that
// was restored from the lineage, and became active by itself while the lineage's own server was down.
// HasSuccessor returns false if the target is unreadable, so that a failing target cannot keep a server
// from starting.
func HasSuccessor(t Target, storeID, lineageID string, log *slog.Logger) bool {
	successors, err := within(context.Background(), t, lookupTimeout, func(ctx context.Context) ([]string, error) {
		return findSuccessors(ctx, t, storePrefix+storeID, idOf(lineageID))
	})
	if err != nil {
		log.Warn("the server starts without knowing whether a restored server has replaced it", "error", err)
	}
	return len(successors) > 0
}

// findSuccessors returns the lineages with a heartbeat that have taken over from the lineage id, or that
// descend from such a lineage. It ignores the heartbeat's time, because either clock may be wrong. It
// returns none if id has had a heartbeat since the takeover, so a stopped successor delays only one start.
func findSuccessors(ctx context.Context, t Target, storeFolder, id string) (successors []string, _ error) {
	beats, err := readBeats(ctx, t, storeFolder)
	if err != nil {
		return nil, err
	}
	for _, b := range beats {
		var visited []string
		for next := b.lineage; next != id && !slices.Contains(visited, next); {
			d, err := readDescriptor(ctx, t, storeFolder, next)
			if err != nil {
				return nil, err
			}
			visited, next = append(visited, next), idOf(d.Parent)
			if next == id && d.TookOver && !d.ranBeside(beats) {
				successors = append(successors, b.lineage)
			}
		}
	}
	return successors, nil
}

// checkSuccessor decides whether a server with a successor becomes active.
func (s *Scheduler) checkSuccessor(ctx context.Context, l lineage.Lineage) error {
	storeID, err := s.Source.StoreID(ctx)
	if err != nil {
		return err
	}
	storeFolder := storePrefix + storeID
	b, err := within(ctx, s.Target, checkTimeout, func(ctx context.Context) (beat, error) {
		successors, err := findSuccessors(ctx, s.Target, storeFolder, idOf(l.ID))
		if len(successors) == 0 {
			return beat{}, err
		}
		b, _, err := awaitBeat(ctx, s.Target, storeFolder, func(b beat) bool { return slices.Contains(successors, b.lineage) })
		return b, err
	})
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case err != nil:
		s.Logger.Warn("the server starts without knowing whether the server that has replaced it still runs", "error", err)
	case b.name != "":
		return s.finishCheck(ctx, lineage.Replaced, "the restored server has written "+s.Target.Locate(b.name))
	}
	return s.finishCheck(ctx, lineage.Active, "")
}

// finishCheck stores and logs the result of a check.
func (s *Scheduler) finishCheck(ctx context.Context, result lineage.Mode, detail string) error {
	if err := s.Lineages.FinishCheck(ctx, result, detail); err != nil {
		return err
	}
	if l := s.Lineages.Current(); l.Mode == lineage.Active {
		s.Logger.Info("the server is active")
	} else {
		s.Logger.Error("this server is a restored copy that does not deliver; harepost status says what to do", "reason", l.Reason(), "detail", l.Detail)
	}
	return nil
}
