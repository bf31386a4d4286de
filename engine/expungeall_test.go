package engine

import (
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/job"
	"github.com/harepost/harepost/test/marker"
)

func TestExpungeAllSparesLaterMessagesAndListsCanceledOnes(t *testing.T) {
	t.Parallel()
	now := time.Now()
	s := newShop(t, nil)
	s.opts.Now = func() time.Time { return now } // all messages share a millisecond
	s.restart()
	ep := s.addEndpoint(fanout.Endpoint{Target: newPostbox(t, 200).target})
	s.setPaused(ep, true)
	s.check(s.e.History().ExpungePayload(t.Context(), s.a, s.app, s.create("expunged before")))
	waiting := s.create("waiting")
	id := s.startTask(fanout.Stored, fanout.ID{})
	later := s.create("later")
	s.awaitJobs()
	if j := s.job(id); j.Status != JobDone || j.Done != 1 || s.holdsPayload(waiting) || !s.holdsPayload(later) {
		t.Errorf("the job is %+v; only the earlier message must have lost its payload", j)
	}
	s.wantListed(ep, map[fanout.Status]int{fanout.Canceled: 2, fanout.Pending: 1})
	s.verify()
}

// putExpungeJob stores a job for the messages before an id, without waking the worker.
func (s *shop) putExpungeJob(before fanout.ID) JobID {
	j := Job{ID: 1, Account: s.a, Kind: job.Expunge, Messages: &fanout.Selection{Kind: fanout.Stored, App: s.app}, Status: JobRunning, Matched: -1}
	j.After, _ = before.Short()
	s.check(s.e.core.Propose(s.t.Context(), s.e.core.Term(), command.AppendPutJob(nil, &j)))
	return j.ID
}

func TestExpungeAllResumesAfterPowerCutAndBackupWaitsForIt(t *testing.T) {
	t.Parallel()
	const count = 300 // two steps
	disk, secret := vfs.NewCrashableMem(), marker.New()
	s := newShop(t, func(o *Options) { o.FS = disk })
	first, _ := s.create("first").Short()
	for i := range count - 2 {
		s.create(fmt.Sprint(i))
	}
	s.create(secret)
	spared := s.create("spared")
	id := s.putExpungeJob(spared)
	step := command.AppendErase(nil, &command.Erase{Account: s.a, Messages: []DeliveryID{first}, Job: id})
	s.check(s.e.core.Propose(t.Context(), s.e.core.Term(), step))
	s.opts.FS = disk.CrashClone(vfs.CrashCloneCfg{})
	s.restart()
	if marker.In(s.backup(), secret) {
		t.Error("the backup has a payload that the task was to expunge")
	}
	if j := s.job(id); j.Status != JobDone || j.Done != count || j.Matched != count || !s.holdsPayload(spared) {
		t.Errorf("the job is %+v, want %d messages and not the last", j, count)
	}
}

func TestStepOfEndedExpungeErasesNothing(t *testing.T) {
	t.Parallel()
	s := newShop(t, nil)
	id := s.startTask(fanout.Stored, fanout.ID{})
	s.awaitJobs()
	msg := s.create("{}")
	short, _ := msg.Short()
	step := command.AppendErase(nil, &command.Erase{Account: s.a, Messages: []DeliveryID{short}, Job: id})
	if s.check(s.e.core.Propose(t.Context(), s.e.core.Term(), step)); !s.holdsPayload(msg) {
		t.Error("the step took effect")
	}
}

func TestExpungeAllWorksOnAFullDisk(t *testing.T) {
	t.Parallel()
	var full atomic.Bool
	s := newShop(t, func(o *Options) { o.FS = crampedFS{o.FS, &full} })
	msg := s.create("{}")
	full.Store(true)
	s.e.space.Check(s.e.state())
	if _, _, err := s.tryCreate("{}", "", nil); !errors.Is(err, ErrOverloaded) {
		t.Fatalf("a message on a full disk: %v", err)
	}
	s.startTask(fanout.Stored, fanout.ID{})
	if s.awaitJobs(); s.holdsPayload(msg) {
		t.Error("the payload is still stored")
	}
}
