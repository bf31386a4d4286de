package backups

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"
)

const (
	// aliveFolder contains the heartbeats of all lineages of a store, so one listing shows all the
	// store's servers.
	aliveFolder = "alive"

	beatInterval = 10 * time.Second

	// silenceTime is how long a writer must have had no new heartbeat to count as stopped.
	silenceTime = 2*beatInterval + 2*time.Second

	// listInterval is how often a writer lists the heartbeats. Services charge more for a listing than
	// for other requests, and Backblaze allows 2,500 free listings a day. The interval ends between two
	// heartbeats, so that every sixth heartbeat is followed by a listing.
	listInterval = time.Minute - beatInterval/2

	// alertTime is the length of the period in which a writer lists the heartbeats after each of its
	// own heartbeats. Such a period begins when the writer starts, and when it sees another writer.
	alertTime = 2 * time.Minute

	// maxBeatRemovals bounds the removals after one listing.
	maxBeatRemovals = 100
)

// A beat is a heartbeat: an empty file that shows that a writer is alive. Its name consists of the
// lineage's id, the writer's id, the writer's sequence number for the file, the time, and the point at
// which the shipped log ends:
//
//	first-7b6a5f40-18-20270104T030010Z-000000009870.9c01d2e3
//
// A writer adds a new heartbeat and then removes its previous heartbeat. Other servers watch for a new
// name, so they do not depend on the writer's clock.
type beat struct {
	name            string // with its folder
	lineage, writer string
	time            time.Time
	shipped         point
}

var beatName = regexp.MustCompile(`^(` + idPattern + `)-([0-9a-f]{8})-\d+-(\d{8}T\d{6}Z)-` + pointPattern + `$`)

func readBeats(ctx context.Context, t Target, storeFolder string) (beats []beat, _ error) {
	folder := path.Join(storeFolder, aliveFolder)
	files, err := t.list(ctx, folder, span{})
	if err != nil {
		return nil, fmt.Errorf("list %s: %w", t.Locate(folder), err)
	}
	for _, f := range files {
		if m := beatName.FindStringSubmatch(f.name); m != nil {
			at, _ := time.Parse(timeLayout, m[3]) // it is only shown
			beats = append(beats, beat{path.Join(folder, f.name), m[1], m[2], at, parsePoint(m[4:])})
		}
	}
	return beats, nil
}

// beatsOf returns the heartbeats of one lineage.
func beatsOf(beats []beat, id string) []beat {
	return slices.DeleteFunc(slices.Clone(beats), func(b beat) bool { return b.lineage != id })
}

// awaitBeat waits for a new heartbeat for which counts returns true, and returns that heartbeat.
// isAlive is false if none appears within silenceTime, or immediately if the store has no heartbeats at
// all. After a failed listing awaitBeat keeps trying, and returns the failure only when ctx ends.
func awaitBeat(ctx context.Context, t Target, storeFolder string, counts func(beat) bool) (_ beat, isAlive bool, err error) {
	var known []beat
	var began time.Time
	for tick := time.Tick(pollInterval); ; {
		listedAt := time.Now()
		beats, failure := readBeats(ctx, t, storeFolder)
		if failure == nil && began.IsZero() {
			known, began = beats, time.Now()
		}
		for _, b := range beats {
			if !slices.Contains(known, b) && counts(b) {
				return b, true, nil
			}
		}
		if failure == nil && (len(known) == 0 || listedAt.Sub(began) >= silenceTime) {
			return beat{}, false, nil
		}
		if failure != nil && (err == nil || ctx.Err() == nil) { // a timeout would hide the cause
			err = failure
		}
		select {
		case <-tick:
		case <-ctx.Done():
			return beat{}, false, cmp.Or(err, fmt.Errorf("%s responds too slowly", t.Locate("")))
		}
	}
}

// A rival is another writer that has a heartbeat in the same store, in any lineage. It may be a deposed
// leader of this cluster, or a separate server with a copy of the data.
type rival struct {
	lineage string
	beats   map[string]bool // the names of its heartbeats at seenAt
	seenAt  time.Time       // when a listing last showed a new heartbeat from it
	news    int             // the number of such listings, not counting this writer's first listing
}

func (r *rival) isRecent() bool { return r != nil && time.Since(r.seenAt) < silenceTime }

// isRunning reports whether the rival keeps writing heartbeats. A single new heartbeat proves nothing,
// because the last heartbeat of a deposed leader can arrive late.
func (r *rival) isRunning() bool { return r.news > 1 && r.isRecent() }

// keepBeating writes heartbeats until ctx ends.
func (w *writer) keepBeating(ctx context.Context) {
	repeat(ctx, beatInterval, func() {
		timed, cancel := context.WithTimeout(ctx, requestTimeout)
		defer cancel()
		previous := w.lastBeat
		err := w.beat(timed)
		if err != nil { // the connection may have been closed meanwhile
			err = w.beat(timed)
		}
		if err == nil {
			err = cmp.Or(w.removeBeat(timed, previous), w.checkLastBackup(timed), w.watchIfDue(timed))
		}
		if ctx.Err() != nil {
			return
		}
		w.update(func(p *progress) { p.beats.note(err, w.Logger, "keep its heartbeat in the backup target") })
		if err != nil {
			return
		}
		advice, _ := w.Target.retainsDeleted(timed, path.Join(w.storeFolder, aliveFolder)) // usable despite an error
		exposure := exposureOf(w.Target, w.DataDir)
		w.update(func(p *progress) { p.retained, w.exposure = advice, exposure })
	})
}

// beat writes a heartbeat.
func (w *writer) beat(ctx context.Context) error {
	if err := w.open(ctx); err != nil {
		return err
	}
	var shipped point
	w.update(func(p *progress) { shipped = p.shipped })
	name := path.Join(w.storeFolder, aliveFolder, fmt.Sprintf("%s-%s-%d-%s-%s", w.lineageID(), w.id, w.files.Add(1), w.timeText(), shipped))
	if err := w.Target.put(once(ctx), name, 0, func(io.Writer) error { return nil }); err != nil {
		return fmt.Errorf("write %s: %w", w.Target.Locate(name), err)
	}
	w.lastBeat = name
	return nil
}

// markEnd replaces the heartbeat at a stop, if the shipped log has grown since. Only a heartbeat tells a restore
// that the newest parts are missing.
func (w *writer) markEnd(ctx context.Context) error {
	var shipped point
	w.update(func(p *progress) { shipped = p.shipped })
	previous := w.lastBeat
	if strings.HasSuffix(previous, shipped.String()) {
		return nil
	}
	if err := w.beat(ctx); err != nil {
		return err
	}
	return w.removeBeat(ctx, previous)
}

// removeBeat deletes a heartbeat, unless name is empty.
func (w *writer) removeBeat(ctx context.Context, name string) error {
	if name == "" {
		return nil
	}
	return removeAll(ctx, w.Target, name)
}

// watchIfDue lists the heartbeats, if a listing is due, to detect other servers. It also removes the
// leftover heartbeats of the writer's own lineage.
func (w *writer) watchIfDue(ctx context.Context) error {
	w.watching.Lock()
	isDue := time.Now().Before(w.alertUntil) || time.Since(w.listedAt) >= listInterval
	w.watching.Unlock()
	if !isDue {
		return nil
	}
	beats, err := w.observe(ctx)
	if err != nil {
		return err
	}
	own := beatsOf(beats, w.lineageID())
	w.listedAt = time.Now()
	if others := len(beats) - len(own); others != w.otherBeats { // an outlived lineage may have been deleted
		w.otherBeats = others
		w.update((*progress).resurveySoon)
	}
	for _, b := range beats {
		if b.lineage == w.lineageID() || w.strangers[b.lineage] {
			continue
		}
		d, err := readDescriptor(ctx, w.Target, w.storeFolder, b.lineage)
		if err != nil {
			return err
		}
		w.strangers[b.lineage] = true
		if d.IsSplit && d.Parent == w.lineage.ID {
			w.split(ctx, "another server with a copy of this data has left it for the backup timeline "+b.lineage)
		}
	}
	var old []string
	w.watching.Lock()
	for _, b := range own {
		if b.name != w.lastBeat && !w.rivals[b.writer].isRecent() && len(old) < maxBeatRemovals {
			old = append(old, b.name)
		}
	}
	w.watching.Unlock()
	return removeAll(ctx, w.Target, old...)
}

// observe lists the heartbeats. If they show a second writer in this writer's lineage, observe moves
// the server to a new lineage; see split. It also records whether a server is active in another
// lineage.
func (w *writer) observe(ctx context.Context) ([]beat, error) {
	if err := w.listing.acquire(ctx); err != nil {
		return nil, err
	}
	defer w.listing.release()
	beats, err := readBeats(ctx, w.Target, w.storeFolder)
	if err != nil {
		return nil, err
	}
	second, otherActive := w.noteRivals(beats)
	w.update(func(p *progress) {
		if otherActive != p.otherActive { // a lineage that writes again is not outlived
			p.resurveySoon()
		}
		p.otherActive = otherActive
	})
	if second != "" {
		w.split(ctx, "another server with a copy of this data has written "+w.Target.Locate(second))
	}
	return beats, nil
}

// noteRivals updates the rivals from a listing. second is the name of a heartbeat from a second writer
// in this writer's own lineage. otherActive is the id of another lineage in which a server is running.
// Either may be empty.
func (w *writer) noteRivals(beats []beat) (second, otherActive string) {
	byWriter := make(map[string][]beat)
	for _, b := range beats {
		if b.writer != w.id {
			byWriter[b.writer] = append(byWriter[b.writer], b)
		}
	}
	w.watching.Lock()
	defer w.watching.Unlock()
	isFirst := w.rivals == nil
	if isFirst {
		w.rivals = make(map[string]*rival)
	}
	for id, own := range byWriter {
		r := cmp.Or(w.rivals[id], &rival{lineage: own[0].lineage})
		w.rivals[id] = r
		if i := slices.IndexFunc(own, func(b beat) bool { return !r.beats[b.name] }); i >= 0 {
			r.beats, r.seenAt = make(map[string]bool), time.Now()
			for _, b := range own {
				r.beats[b.name] = true
			}
			if !isFirst {
				r.news++
			}
			if r.news == 1 {
				w.alertUntil = time.Now().Add(alertTime)
			}
			if r.lineage == w.lineageID() && (r.isRunning() || w.isForeign(own[i].shipped)) {
				second = own[i].name
			}
		}
		if r.lineage != w.lineageID() && r.isRunning() {
			otherActive = max(otherActive, r.lineage)
		}
	}
	return second, otherActive
}

// isAlone reports whether no other writer of the lineage has had a new heartbeat within silenceTime.
func (w *writer) isAlone() bool {
	w.watching.Lock()
	defer w.watching.Unlock()
	for _, r := range w.rivals {
		if r.lineage == w.lineageID() && r.isRecent() {
			return false
		}
	}
	return true
}
