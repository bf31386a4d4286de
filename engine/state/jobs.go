package state

import (
	"cmp"
	"slices"
	"sync"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/job"
	"github.com/harepost/harepost/engine/state/internal/keys"
)

// MaxJobs is how many jobs are kept per account. The oldest finished jobs are dropped first, and
// running jobs never.
const MaxJobs = 100

// jobs caches all jobs, which are few and often read. The applier writes it, and any goroutine may
// read it.
type jobs struct {
	mu sync.RWMutex
	m  map[account.ID]map[job.ID]job.Job

	running int
}

func (js *jobs) get(a account.ID, id job.ID) (job.Job, bool) {
	js.mu.RLock()
	defer js.mu.RUnlock()
	j, ok := js.m[a][id]
	return j, ok
}

func (js *jobs) put(j job.Job) {
	js.mu.Lock()
	defer js.mu.Unlock()
	if js.m == nil {
		js.m = make(map[account.ID]map[job.ID]job.Job)
	}
	byID := js.m[j.Account]
	if byID == nil {
		byID = make(map[job.ID]job.Job)
		js.m[j.Account] = byID
	}
	if byID[j.ID].Status == job.Running {
		js.running--
	}
	if j.Status == job.Running {
		js.running++
	}
	byID[j.ID] = j
}

// drop removes all jobs of an account.
func (js *jobs) drop(a account.ID) {
	js.mu.Lock()
	defer js.mu.Unlock()
	for _, j := range js.m[a] {
		if j.Status == job.Running {
			js.running--
		}
	}
	delete(js.m, a)
}

func (js *jobs) remove(a account.ID, id job.ID) {
	js.mu.Lock()
	defer js.mu.Unlock()
	delete(js.m[a], id)
}

// Job returns a job of an account.
func (s *State) Job(a account.ID, id job.ID) (job.Job, bool) { return s.jobs.get(a, id) }

// Jobs returns the jobs of an account, newest first.
func (s *State) Jobs(a account.ID) []job.Job { return s.jobs.list(a) }

func (js *jobs) list(a account.ID) []job.Job {
	js.mu.RLock()
	defer js.mu.RUnlock()
	list := make([]job.Job, 0, len(js.m[a]))
	for _, j := range js.m[a] {
		list = append(list, j)
	}
	slices.SortFunc(list, func(a, b job.Job) int {
		return cmp.Or(b.CreatedAt.Compare(a.CreatedAt), cmp.Compare(b.ID, a.ID))
	})
	return list
}

// CountRunningJobs returns the number of running jobs in all accounts.
func (s *State) CountRunningJobs() int {
	s.jobs.mu.RLock()
	defer s.jobs.mu.RUnlock()
	return s.jobs.running
}

// RunningJobs returns the running jobs of all accounts, oldest first.
func (s *State) RunningJobs() []job.Job {
	s.jobs.mu.RLock()
	defer s.jobs.mu.RUnlock()
	if s.jobs.running == 0 {
		return nil
	}
	var list []job.Job
	for _, byID := range s.jobs.m {
		for _, j := range byID {
			if j.Status == job.Running {
				list = append(list, j)
			}
		}
	}
	slices.SortFunc(list, func(a, b job.Job) int {
		return cmp.Or(a.CreatedAt.Compare(b.CreatedAt), cmp.Compare(a.ID, b.ID))
	})
	return list
}

// putJob stores a job and drops the account's oldest finished jobs beyond MaxJobs.
func (aw *accountWriter) putJob(b *writeBatch, j job.Job) error {
	aw.jobs.put(j)
	if err := b.Set(keys.AppendJob(nil, j.Account, j.ID), j.Append(nil), nil); err != nil {
		return err
	}
	list := aw.jobs.list(j.Account)
	for i := len(list) - 1; i >= 0 && len(list) > MaxJobs; i-- {
		if list[i].Status == job.Running {
			continue
		}
		aw.jobs.remove(j.Account, list[i].ID)
		if err := b.Delete(keys.AppendJob(nil, j.Account, list[i].ID), nil); err != nil {
			return err
		}
		list = slices.Delete(list, i, i+1)
	}
	return nil
}

// replaceJob applies a PutJob command. An existing job keeps the progress that its steps recorded.
func (aw *accountWriter) replaceJob(b *writeBatch, j job.Job) error {
	if _, ok := aw.dir.Account(j.Account); !ok {
		return nil // the account was deleted
	}
	if old, ok := aw.jobs.get(j.Account, j.ID); ok {
		if old.Status != job.Running {
			return nil // the job has already finished
		}
		j.Done, j.Skipped, j.After = old.Done, old.Skipped, old.After
		if j.Matched < 0 {
			j.Matched = old.Matched
		}
	}
	return aw.putJob(b, j)
}
