package backups

import (
	"context"
	"slices"
	"time"
)

// An Outlived describes another lineage of the store whose backups are all too old for the retention
// policy. No server deletes such a lineage, so it is reported to the operator.
type Outlived struct {
	ID        string    `json:"id" schema:"maxLength: 64"`                              // Its id, or `first`
	LastWrite time.Time `json:"last_write"`                                             // When a server last wrote to it
	Backups   int       `json:"backups" schema:"minimum: 0, maximum: 9007199254740991"` // The number of its backups
}

// surveyInterval is how often a writer checks whether an outlived lineage has been deleted. A survey
// takes several listings, and the heartbeats usually show the deletion sooner.
const surveyInterval = time.Hour

// resurveySoon makes a survey due if the last survey has found a lineage that is or may be outlived.
func (p *progress) resurveySoon() {
	if p.resurveys {
		p.surveyAt = time.Time{}
	}
}

// resurveyIn makes a survey due after a delay that is shorter than surveyInterval.
func (p *progress) resurveyIn(delay time.Duration) {
	p.resurveys, p.surveyAt = true, time.Now().Add(delay-surveyInterval)
}

// surveyIfDue makes a survey if one is due. A survey lists the whole target, to find the other stores
// and the outlived lineages of the writer's store.
func (w *writer) surveyIfDue(ctx context.Context) {
	var isDue bool
	w.update(func(p *progress) {
		if isDue = p.known != nil && (p.surveyAt.IsZero() || p.resurveys && time.Since(p.surveyAt) >= surveyInterval); isDue {
			p.surveyAt = time.Now()
		}
	})
	if !isDue {
		return
	}
	stores, err := readStores(ctx, w.Target)
	if err != nil { // the heartbeats report a failing target
		w.update(func(p *progress) { p.resurveyIn(listInterval) })
		return
	}
	var others []string
	var outlived []Outlived
	for _, s := range stores {
		if s.folder == w.storeFolder {
			outlived = w.findOutlived(s)
		} else {
			others = append(others, s.folder)
		}
	}
	if len(others) > 0 && len(others) == len(stores) {
		w.Logger.Warn("this data has no backups yet, but the target has those of other stores, which stay as they are; if this server should have one's data, stop it and run harepost restore",
			"target", w.Target.Locate(""), "store_id", w.storeID, "other_stores", len(others))
	}
	resurveys, now := len(outlived) > 0, w.Source.Now()
	// A lineage whose server still runs is not outlived, although its last heartbeat can be older than
	// a backup that was just made.
	outlived = slices.DeleteFunc(outlived, func(o Outlived) bool { return now.Sub(o.LastWrite) < silenceTime })
	w.update(func(p *progress) {
		p.otherStores, p.outlived, p.resurveys = others, outlived, resurveys
		if len(outlived) == 0 && resurveys { // that heartbeat is then old enough
			p.resurveyIn(silenceTime)
		}
	})
}

// findOutlived returns the lineages that were last written before the oldest backup of the writer's
// lineage, and whose backups the retention policy would all delete if they were in the writer's
// lineage.
func (w *writer) findOutlived(s *store) (outlived []Outlived) {
	own := s.find(w.lineageID())
	if own == nil || len(own.series.checked()) == 0 {
		return nil
	}
	checked := own.series.checked()
	for _, h := range s.lineages {
		n := len(h.series.entries)
		if h == own || n+len(h.beats) == 0 || !h.lastWrite().Before(checked[len(checked)-1].time) {
			continue
		}
		surplus := w.Keep.surplus(slices.Concat(checked, h.series.entries), w.Schedule)
		if !slices.ContainsFunc(h.series.entries, func(e entry) bool { return !slices.Contains(surplus, e) }) {
			outlived = append(outlived, Outlived{h.id, h.lastWrite(), n})
		}
	}
	return outlived
}
