package state

import (
	"cmp"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/job"
	"github.com/harepost/harepost/engine/state/internal/keys"
)

// MaxJobs is how many jobs are kept per account, besides jobs of messages. Of those, as
// many are kept per application. The oldest finished jobs are dropped first, and running jobs never.
const MaxJobs = 100

// maxResendJobs is how many jobs of messages are kept per account.
const maxResendJobs = 10_000

// jobs caches all jobs, which are few and often read. The applier writes it, and any goroutine may
// read it. A cached job is replaced, never changed.
type jobs struct {
	mu      sync.RWMutex
	m       map[account.ID]map[job.ID]*job.Job
	queues  map[jobQueue][]*job.Job // the running jobs, oldest first
	running int

	lastCount time.Time // when the newest count was stored
}

// A jobQueue identifies one endpoint's jobs, of which only the oldest advances. A customer's
// are apart, because they may wait for its budget. Any other job has a queue of its own.
type jobQueue struct {
	account    account.ID
	subject    fanout.ID // the endpoint, or the application to expunge
	byCustomer bool
	job        job.ID
	deleted    string // the named queue that the job deletes
}

func queueOfJob(j *job.Job) jobQueue {
	if j.Kind.OfMessages() {
		return jobQueue{account: j.Account, subject: cmp.Or(j.Messages.Endpoint, j.Messages.App), byCustomer: j.Messages.ByCustomer}
	}
	if j.DeletesQueue() {
		return jobQueue{account: j.Account, deleted: j.Filter.Queue}
	}
	return jobQueue{account: j.Account, job: j.ID}
}

func compareJobs(a, b *job.Job) int {
	return cmp.Or(a.CreatedAt.Compare(b.CreatedAt), cmp.Compare(a.ID, b.ID))
}

func (js *jobs) get(a account.ID, id job.ID) (job.Job, bool) {
	js.mu.RLock()
	defer js.mu.RUnlock()
	j := js.m[a][id]
	if j == nil {
		return job.Job{}, false
	}
	return js.view(j), true
}

// view returns a copy of a cached job with Queued set. The caller holds mu.
func (js *jobs) view(j *job.Job) job.Job {
	v := *j
	v.Queued = j.Status == job.Running && js.queues[queueOfJob(j)][0] != j
	return v
}

func (js *jobs) put(j job.Job) {
	js.mu.Lock()
	defer js.mu.Unlock()
	if js.m == nil {
		js.m, js.queues = make(map[account.ID]map[job.ID]*job.Job), make(map[jobQueue][]*job.Job)
	}
	if js.m[j.Account] == nil {
		js.m[j.Account] = make(map[job.ID]*job.Job)
	}
	js.dequeue(js.m[j.Account][j.ID])
	js.m[j.Account][j.ID] = &j
	if j.Status == job.Counted && j.UpdatedAt.After(js.lastCount) {
		js.lastCount = j.UpdatedAt
	}
	if j.Status == job.Running {
		q := queueOfJob(&j)
		i, _ := slices.BinarySearchFunc(js.queues[q], &j, compareJobs)
		js.queues[q] = slices.Insert(js.queues[q], i, &j)
		js.running++
	}
}

// dequeue removes a cached job from its queue, unless it is nil or finished. The caller holds mu.
func (js *jobs) dequeue(j *job.Job) {
	if j == nil || j.Status != job.Running {
		return
	}
	q := queueOfJob(j)
	js.queues[q] = slices.DeleteFunc(js.queues[q], func(other *job.Job) bool { return other == j })
	js.running--
	if len(js.queues[q]) == 0 {
		delete(js.queues, q)
	}
}

// drop removes all jobs of an account.
func (js *jobs) drop(a account.ID) {
	js.mu.Lock()
	defer js.mu.Unlock()
	for _, j := range js.m[a] {
		js.dequeue(j)
	}
	delete(js.m, a)
}

func (js *jobs) remove(a account.ID, id job.ID) {
	js.mu.Lock()
	defer js.mu.Unlock()
	delete(js.m[a], id)
}

// Job returns a job of an account.
func (s *State) Job(a account.ID, id job.ID) (job.Job, bool) {
	j, ok := s.jobs.get(a, id)
	return j, ok && j.Status != job.Counted
}

// Jobs returns the jobs of an account, newest first.
func (s *State) Jobs(a account.ID) []job.Job {
	return s.JobsWhere(a, func(*job.Job) bool { return true })
}

// JobsWhere is like Jobs for the jobs that match. match must not change a job or use the state.
func (s *State) JobsWhere(a account.ID, match func(*job.Job) bool) []job.Job {
	return s.jobsAndCounts(a, func(j *job.Job) bool { return j.Status != job.Counted && match(j) })
}

// JobsOfRequest returns the jobs and the count that have a Job.Request, newest first.
func (s *State) JobsOfRequest(a account.ID, request uint64) []job.Job {
	return s.jobsAndCounts(a, func(j *job.Job) bool { return j.Request == request })
}

// LastCount returns when the last count of a dry run was stored, or the zero time.
func (s *State) LastCount() time.Time {
	s.jobs.mu.RLock()
	defer s.jobs.mu.RUnlock()
	return s.jobs.lastCount
}

func (s *State) jobsAndCounts(a account.ID, match func(*job.Job) bool) []job.Job {
	s.jobs.mu.RLock()
	defer s.jobs.mu.RUnlock()
	var found []*job.Job
	for _, j := range s.jobs.m[a] {
		if match(j) {
			found = append(found, j)
		}
	}
	slices.SortFunc(found, func(a, b *job.Job) int { return compareJobs(b, a) })
	list := make([]job.Job, len(found))
	for i, j := range found {
		list[i] = s.jobs.view(j)
	}
	return list
}

// QueueDeletion returns the running job that deletes a named queue, or 0. It costs one lookup in memory.
func (s *State) QueueDeletion(a account.ID, name string) job.ID {
	s.jobs.mu.RLock()
	defer s.jobs.mu.RUnlock()
	if running := s.jobs.queues[jobQueue{account: a, deleted: name}]; len(running) > 0 {
		return running[0].ID
	}
	return 0
}

// CountRunningJobs returns the number of running jobs in all accounts, including queued ones.
func (s *State) CountRunningJobs() int {
	s.jobs.mu.RLock()
	defer s.jobs.mu.RUnlock()
	return s.jobs.running
}

// RunningJobs returns the running jobs of all accounts that are not queued, oldest first.
func (s *State) RunningJobs() []job.Job {
	s.jobs.mu.RLock()
	defer s.jobs.mu.RUnlock()
	var list []job.Job
	for _, queue := range s.jobs.queues {
		list = append(list, *queue[0])
	}
	slices.SortFunc(list, func(a, b job.Job) int { return compareJobs(&a, &b) })
	return list
}

// A jobGroup is a set of an account's jobs that has a bound.
type jobGroup struct {
	name  string
	limit int
	has   func(*job.Job) bool
}

// groupsOfJob returns the groups that a job is in. An application has its own, so that one customer
// cannot displace the jobs of the account or of other customers. The company's jobs are counted apart
// from those that customers start, and the counts of dry runs apart from both.
func groupsOfJob(j *job.Job) []jobGroup {
	alike := func(o *job.Job) bool {
		return (o.Status == job.Counted) == (j.Status == job.Counted) && o.Kind.OfMessages() == j.Kind.OfMessages() &&
			(!j.Kind.OfMessages() || o.Messages.ByCustomer == j.Messages.ByCustomer)
	}
	if !j.Kind.OfMessages() {
		return []jobGroup{{"account", MaxJobs, alike}}
	}
	return []jobGroup{
		{"application", MaxJobs, func(o *job.Job) bool { return alike(o) && o.Messages.App == j.Messages.App }},
		{"account", maxResendJobs, alike},
	}
}

// survey returns the size of a group, and its oldest finished job or nil.
func (js *jobs) survey(a account.ID, g jobGroup) (size int, oldest *job.Job) {
	js.mu.RLock()
	defer js.mu.RUnlock()
	for _, j := range js.m[a] {
		if !g.has(j) {
			continue
		}
		size++
		if j.Status != job.Running && (oldest == nil || compareJobs(j, oldest) < 0) {
			oldest = j
		}
	}
	return size, oldest
}

// CheckJobCapacity returns an error if j would exceed a bound, and no finished job can be dropped.
func (s *State) CheckJobCapacity(j *job.Job) error {
	for _, g := range groupsOfJob(j) {
		if size, oldest := s.jobs.survey(j.Account, g); size >= g.limit && oldest == nil {
			return fmt.Errorf("%d jobs of the %s are running or queued: wait for one to end, or cancel it", size, g.name)
		}
	}
	return nil
}

// putJob stores a job and drops the oldest finished jobs of its groups beyond their bounds.
func (ap *applier) putJob(b *writeBatch, j job.Job) error {
	ap.jobs.put(j)
	if err := b.Set(keys.AppendJob(nil, j.Account, j.ID), j.Append(nil), nil); err != nil {
		return err
	}
	for _, g := range groupsOfJob(&j) {
		for {
			size, oldest := ap.jobs.survey(j.Account, g)
			if size <= g.limit || oldest == nil {
				break
			}
			ap.jobs.remove(j.Account, oldest.ID)
			if err := b.Delete(keys.AppendJob(nil, j.Account, oldest.ID), nil); err != nil {
				return err
			}
		}
	}
	return nil
}

// replaceJob applies a PutJob command. An existing job keeps the progress that its steps recorded.
func (ap *applier) replaceJob(b *writeBatch, _ *Entry, j job.Job) error {
	if _, ok := ap.dir.Account(j.Account); !ok {
		return nil // the account was deleted
	}
	if old, ok := ap.jobs.get(j.Account, j.ID); ok && old.Status != job.Counted {
		if old.Status != job.Running {
			return nil // the job has already finished
		}
		j.Done, j.Skipped, j.After = old.Done, old.Skipped, old.After
		if j.Matched < 0 {
			j.Matched = old.Matched
		}
	}
	return ap.putJob(b, j)
}
