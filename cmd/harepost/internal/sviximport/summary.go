package sviximport

import (
	"cmp"
	"slices"
	"sync"
)

// A Summary is the result of an import, as --json prints it.
type Summary struct {
	Finished bool `json:"finished"` // every object of the source was visited
	DryRun   bool `json:"dry_run"`
	Totals
	Problems []Problem `json:"problems"` // by subject, then in the order in which to solve them
}

// Totals counts the objects of each kind.
type Totals struct {
	EventTypes Counts `json:"event_types"`
	Apps       Counts `json:"apps"`
	Endpoints  Counts `json:"endpoints"`
}

// Counts counts objects by their result.
type Counts struct {
	Copied int64 `json:"copied"`
	Kept   int64 `json:"kept"` // already in the destination, and left unchanged
	Failed int64 `json:"failed"`
}

// Sum returns the number of objects.
func (c Counts) Sum() int64 { return c.Copied + c.Kept + c.Failed }

// A recorder collects the results of all workers.
type recorder struct {
	onProgress func(Totals)

	mu       sync.Mutex // guards the fields below and the calls of onProgress
	totals   Totals
	problems []Problem
}

func (r *recorder) count(s Subject, add Counts) {
	r.mu.Lock()
	defer r.mu.Unlock()
	c := &r.totals.EventTypes
	if s.Endpoint != "" {
		c = &r.totals.Endpoints
	} else if s.App != "" {
		c = &r.totals.Apps
	}
	*c = Counts{c.Copied + add.Copied, c.Kept + add.Kept, c.Failed + add.Failed}
	r.onProgress(r.totals)
}

func (r *recorder) report(s Subject, kind, detail, action string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.problems = append(r.problems, Problem{s, kind, detail, action})
}

// sortedProblems never returns nil, so that the JSON has a list. The workers must have ended.
func (r *recorder) sortedProblems() []Problem {
	problems := append([]Problem{}, r.problems...)
	slices.SortStableFunc(problems, func(a, b Problem) int {
		return cmp.Or(cmp.Compare(a.App, b.App), cmp.Compare(a.Endpoint, b.Endpoint), cmp.Compare(a.EventType, b.EventType))
	})
	return problems
}
