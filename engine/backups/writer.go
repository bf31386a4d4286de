package backups

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"path"
	"sync"
	"sync/atomic"
	"time"

	"github.com/harepost/harepost/engine/lineage"
)

const (
	// requestTimeout limits the upload of a heartbeat or a part, including the listings that precede a
	// writer's first upload.
	requestTimeout = time.Minute

	// lastTimeout bounds the uploads at a shutdown.
	lastTimeout = 1500 * time.Millisecond
)

// A writer writes a server's backups, log parts and heartbeats to the target. It exists for one period
// in which the server is the leader and stays in one lineage. Each writer has a random id, which
// appears in the names of its parts and heartbeats.
type writer struct {
	*Scheduler
	id       string
	lineage  lineage.Lineage
	beganAt  time.Time
	stop     context.CancelFunc
	files    atomic.Uint64 // numbers its heartbeats and parts
	hasSplit atomic.Bool

	opening turn
	isOpen  bool
	// These are set by open.
	storeID, storeFolder, folder string
	shipper                      shipper

	listing  turn              // keeps the listings of heartbeats in order
	watching sync.Mutex        // guards rivals and alertUntil
	rivals   map[string]*rival // by the writer's id
	// alertUntil is the time until which the writer lists the heartbeats after each of its own
	// heartbeats.
	alertUntil time.Time

	// These belong to keepBackingUp.
	watch   *chain    // the pass of watchLog; nil between two passes
	watchAt time.Time // when watchLog may list again

	// These belong to keepBeating.
	lastBeat   string
	listedAt   time.Time
	checkedAt  time.Time       // when checkLastBackup last queried the target
	otherBeats int             // the number of other lineages' heartbeats in the last listing
	strangers  map[string]bool // the other lineages whose descriptors it has read
}

// A turn is a mutex whose acquire gives up when its context ends. So it may be held during a request to
// the target.
type turn chan struct{}

func (t turn) acquire(ctx context.Context) error {
	select {
	case t <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (t turn) release() { <-t }

// write makes the backups, ships the log and writes heartbeats, until the leadership or the lineage ends.
func (s *Scheduler) write(server context.Context, l lineage.Lineage) {
	ctx, stop := while(server, s.Source.IsLeader)
	defer stop()
	w := &writer{
		Scheduler: s, id: fmt.Sprintf("%08x", rand.Uint32()), lineage: l, beganAt: s.Source.Now(),
		opening: make(turn, 1), listing: make(turn, 1), strangers: make(map[string]bool), alertUntil: time.Now().Add(alertTime),
	}
	ctx, w.stop = context.WithCancel(ctx)
	defer w.stop()
	s.update(func(p *progress) {
		*p = progress{isLeader: true, dueAt: w.beganAt, wholeAt: time.Now(), request: p.request}
	})
	var backingUp, others sync.WaitGroup
	backingUp.Go(func() { w.keepBackingUp(ctx) })
	others.Go(func() { w.keepBeating(ctx) })
	if s.LogInterval > 0 {
		s.Feed.Keep(1)
		others.Go(func() { w.keepShipping(ctx) })
	}
	others.Wait()
	if server.Err() != nil && s.Source.IsLeader() && s.LogInterval > 0 && !w.hasSplit.Load() {
		last, cancel := context.WithTimeout(context.WithoutCancel(ctx), lastTimeout)
		defer cancel()
		if err := w.ship(last); err != nil {
			s.Logger.Warn("the continuous backup lacks the last changes; the next start adds them", "error", err)
		} else if err := w.markEnd(last); err != nil {
			s.Logger.Warn("the backup target lacks the last heartbeat, so a restore would not notice the loss of the newest files", "error", err)
		}
	}
	backingUp.Wait()
}

// repeat calls step immediately and then at an interval, until ctx ends.
func repeat(ctx context.Context, interval time.Duration, step func()) {
	for tick := time.Tick(interval); ctx.Err() == nil; {
		step()
		select {
		case <-tick:
		case <-ctx.Done():
		}
	}
}

func (w *writer) lineageID() string { return idOf(w.lineage.ID) }

func (w *writer) timeText() string { return w.Source.Now().UTC().Format(timeLayout) }

// open prepares the writer, unless an earlier call has succeeded. It compares the lineage in the target
// with the server's data, and splits the lineage if the two have diverged. The writer stores no backup,
// part or heartbeat before open has succeeded.
func (w *writer) open(ctx context.Context) (err error) {
	if err := w.opening.acquire(ctx); err != nil {
		return err
	}
	defer w.opening.release()
	if w.isOpen {
		return nil
	}
	if w.storeID, err = w.Source.StoreID(ctx); err != nil {
		return err
	}
	w.storeFolder = storePrefix + w.storeID
	w.folder = lineageFolder(w.storeFolder, w.lineageID())
	w.update(func(p *progress) { p.storeID = w.storeID })
	beats, err := w.observe(ctx)
	if err == nil {
		err = w.describe(ctx, beats)
	}
	if err != nil {
		return err
	}
	series, err := readSeries(ctx, w.Target, w.folder)
	if err != nil {
		return err
	}
	backupIndex, err := readLastIndex(ctx, w.Target, series)
	if err != nil {
		return err
	}
	log, err := readChain(ctx, w.Target, w.folder, backupIndex)
	if err != nil {
		return err
	}
	if tip := log.last.last; w.isForeign(tip) || backupIndex > w.Feed.Committed() {
		w.split(ctx, fmt.Sprintf("%s has entries up to %d that are not in this data, which was copied or has gone back", w.Target.Locate(w.folder), max(tip.index, backupIndex)))
		log = &chain{}
	}
	if err := ctx.Err(); err != nil { // as after a split
		return err
	}
	if err := w.Target.removeUnfinished(ctx, path.Join(w.folder, logFolder)); err != nil {
		w.Logger.Warn("the remains of an interrupted upload of the log were not removed", "error", err)
	}
	w.beginShipping(log)
	if w.LogInterval > 0 && log.base > 0 && log.last.last.index > log.end {
		w.reportGap(log, series.checked()[0].time) // beginShipping has made a full backup due
	}
	w.update(func(p *progress) {
		if p.known = series.names(); p.known[w.loss.backup] {
			w.loss = loss{}
		}
	})
	w.isOpen = true
	return nil
}

// describe stores the lineage's descriptor if the lineage is new.
func (w *writer) describe(ctx context.Context, beats []beat) error {
	if w.lineage.ID == "" || len(beatsOf(beats, w.lineage.ID)) > 0 {
		return nil
	}
	return putDescriptor(ctx, w.Target, w.storeFolder, descriptor{Lineage: w.lineage}, beats)
}

// isForeign reports whether a point is certainly not in this server's log, and so comes from another
// server. A leader has every entry that an earlier leader of its cluster has shipped.
func (w *writer) isForeign(p point) bool {
	if p.index > w.Feed.Committed() {
		return true
	}
	own := w.Feed.Sum(p.index)
	return own != 0 && p.sum != 0 && own != p.sum
}

// split moves the server to a new lineage, because another server has written to the current lineage.
// This stops the writer. Only the current leader can commit a split, so a deposed leader cannot. If the
// split fails, the writer continues but deletes nothing.
func (w *writer) split(ctx context.Context, reason string) {
	w.update(func(p *progress) { p.contested = errors.New(reason + ", so nothing is deleted") })
	if err := w.Lineages.Split(ctx, w.lineage.ID, reason); err != nil {
		w.update(func(p *progress) {
			p.contested = fmt.Errorf("%w, and no new backup timeline can begin: %w", p.contested, err)
		})
		return
	}
	w.stop()
	if !w.hasSplit.Swap(true) {
		w.Logger.Warn("this server has moved to a new backup timeline, and leaves the former one as it is",
			"reason", reason, "lineage", w.Lineages.Current().ID, "former", w.lineageID())
	}
}
