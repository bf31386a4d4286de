package jobs

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/stored/amend"
	"github.com/harepost/harepost/engine/internal/stored/filters"
	"github.com/harepost/harepost/engine/internal/stored/protocol"
	"github.com/harepost/harepost/engine/job"
)

// A dry run counts as of a barrier in the log, and stores its count. A job with the same time selects no
// other deliveries, starts from that count, and reports those that it no longer finds as skipped. The same
// request also identifies the job, so a repeat of it starts no second one.
//
// While a node of the cluster cannot read such counts, the job counts again, and a repeat is not recognized.

// futureSince is how far ahead a filter's Since must be to select future dates. It is more than the
// skew of a client's clock.
const futureSince = time.Minute

// AsOf returns the time for a dry run to count by, once the state shows all that has happened before it.
// The time is zero for a period that begins in the future; see newJob.
func (s *Service) AsOf(ctx context.Context, a account.ID, since time.Time) (time.Time, error) {
	if since.After(s.core.Now().Add(futureSince)) {
		return time.Time{}, nil
	}
	s.core.TryProtocol(protocol.Release0_12) // from then on, a send notes when it gets a new target

	// The account's lock waits for the changes that have taken their time, as BeginWrite does for others.
	unlock := s.locks.lockAccount(a)
	at := s.opts.NextID(s.core.Timestamp()).Time().Add(time.Millisecond)
	s.core.StampFrom(at)
	unlock()
	return at, s.core.Barrier(ctx, at)
}

// CountMatching returns the number of deliveries that a job would process.
func (s *Service) CountMatching(ctx context.Context, a account.ID, k job.Kind, f delivery.Filter) (int64, error) {
	n, err := s.count(ctx, a, k, narrow(k, f), nil)
	return n.Matched, err
}

// count counts all pages, for a dry run. It can be interrupted between them.
func (s *Service) count(ctx context.Context, a account.ID, k job.Kind, f delivery.Filter, c *amend.Change) (n ChangeCount, err error) {
	term := s.core.Term()
	for after := (delivery.ID{}); ; {
		if n, after, err = s.countPage(a, &f, c, n, after); err != nil {
			return n, err
		} else if after.IsZero() {
			return n, s.keepCount(ctx, term, job.Job{Account: a, Kind: k, Request: requestOf(k, &f, c), Matched: n.Matched})
		}
		if err := errors.Join(ctx.Err(), s.core.Err()); err != nil {
			return n, err
		}
	}
}

// requestOf returns Job.Request for deliveries. c is nil except for a change.
func requestOf(k job.Kind, f *delivery.Filter, c *amend.Change) uint64 {
	if f.AsOf.IsZero() {
		return 0
	}
	parts := []string{k.String()}
	for _, field := range filters.All {
		if field.IsSet(f) { // so that a new field changes no stored hash
			parts = append(parts, field.Name, field.Text(f))
		}
	}
	if c != nil {
		parts = append(parts, c.Text)
	}
	return hashRequest(parts)
}

// requestOfTask returns Job.Request for messages.
func requestOfTask(sel *fanout.Selection) uint64 {
	if sel.AsOf.IsZero() {
		return 0
	}
	return hashRequest(new(job.Job{Kind: job.Resend, Status: job.Running, Messages: sel}).Append(nil))
}

func hashRequest[T []string | []byte](parts T) uint64 {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q", parts))
	return max(binary.BigEndian.Uint64(sum[:]), 1)
}

// storedCount returns the count of a request, or the zero Job.
func (s *Service) storedCount(a account.ID, request uint64) job.Job {
	if request != 0 {
		for _, j := range s.core.State().JobsOfRequest(a, request) {
			if j.Status == job.Counted {
				return j
			}
		}
	}
	return job.Job{}
}

// keepCount stores a count in place of its request's last. A count in parts has the cursor of the next in After.
func (s *Service) keepCount(ctx context.Context, term uint64, count job.Job) (err error) {
	isEmpty := count.Matched == 0 && count.After.IsZero() // the job will find the same
	if count.ID = s.storedCount(count.Account, count.Request).ID; count.ID == 0 {
		if count.Request == 0 || isEmpty || !s.core.TryProtocol(protocol.Release0_12) {
			return nil
		}
		if count.ID, err = job.NewID(); err != nil {
			return err
		}
	}
	now := s.core.Timestamp()
	count.Status, count.CreatedAt, count.UpdatedAt = job.Counted, now, now
	return s.core.Propose(ctx, term, command.AppendPutJob(nil, &count))
}

// recall returns the job that the request of a new job has started before, unless that was canceled.
// Otherwise it gives the new job the count of its dry run. The caller has locked the account.
func (s *Service) recall(j *job.Job) (earlier job.Job, isRepeat bool, err error) {
	if j.Request == 0 || !s.core.TryProtocol(protocol.Release0_12) {
		j.Request = 0
		return earlier, false, nil
	}
	for _, known := range s.core.State().JobsOfRequest(j.Account, j.Request) {
		switch {
		case known.Status == job.Running, known.Status == job.Done:
			err = s.complete(&known)
			return known, true, err
		case known.Status == job.Counted && known.After.IsZero():
			j.Matched = known.Matched
		}
	}
	return earlier, false, nil
}
