package raftstore

import (
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/engine/command"
)

// A fakeFuture is a raft future that the test resolves.
type fakeFuture chan error

func (f fakeFuture) Error() error { return <-f }

// fakeRaft collects entries and lets the test decide their outcome.
type fakeRaft struct {
	mu      sync.Mutex
	entries [][]byte
	futures []fakeFuture
	lost    []any
	refused []any
}

// inFlight is the test batchers' limit of entries in flight.
const inFlight = 3

func newTestBatcher(entryBytes int, queueBytes int64) (*batcher, *fakeRaft) {
	r := new(fakeRaft)
	b := newBatcher(7, entryBytes, inFlight, queueBytes)
	b.apply = func(data []byte) raft.Future {
		r.mu.Lock()
		defer r.mu.Unlock()
		f := make(fakeFuture, 1)
		r.entries, r.futures = append(r.entries, data), append(r.futures, f)
		return f
	}
	b.lost = func(cookies []any) {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.lost = append(r.lost, cookies...)
	}
	b.refused = func(cookies []any) {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.refused = append(r.refused, cookies...)
	}
	b.start()
	return b, r
}

// commands decodes an entry that was committed in term.
func commands(t *testing.T, entry []byte, term uint64) (cmds []string) {
	t.Helper()
	if err := command.Each(entry, term, func(cmd []byte) error {
		cmds = append(cmds, string(cmd))
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	return cmds
}

// cmd returns a fake command with a valid header.
func cmd(k command.Kind, text string) []byte { return append([]byte{1, byte(k)}, text...) }

func proposals(k command.Kind, texts ...string) (batch []engine.Proposal) {
	for _, text := range texts {
		batch = append(batch, engine.Proposal{Cmd: cmd(k, text), Cookie: text})
	}
	return batch
}

// apply applies entry i as the state machine would, and returns its cookies.
func (r *fakeRaft) apply(t *testing.T, b *batcher, i int, commands int) []any {
	t.Helper()
	r.mu.Lock()
	entry, future := r.entries[i], r.futures[i]
	r.mu.Unlock()
	head, _, err := command.ParseBatch(entry)
	if err != nil {
		t.Fatal(err)
	}
	cookies, _, err := b.claimApplied(head, commands)
	if err != nil {
		t.Fatal(err)
	}
	future <- nil
	return cookies
}

// proposed returns the number of entries that raft has received.
func (r *fakeRaft) proposed() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.entries)
}

// Commands queued behind entries in flight share an entry, in order, unless they need their own.
func TestBatcherGroupsQueuedCommands(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, r := newTestBatcher(1<<20, 1<<20)
		b.begin(3)
		for range inFlight {
			if err := b.append(3, proposals(command.KindAccept, "first")); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
		}
		if len(r.entries) != inFlight {
			t.Fatalf("%d entries, want %d", len(r.entries), inFlight)
		}
		for _, batch := range [][]engine.Proposal{
			proposals(command.KindAccept, "a", "b"),
			proposals(command.KindControl, "alone"),
			proposals(command.KindAttempt, "c"),
			proposals(command.KindAccept, "d"),
		} {
			if err := b.append(3, batch); err != nil {
				t.Fatal(err)
			}
		}
		synctest.Wait()
		if len(r.entries) != inFlight {
			t.Fatal("too many entries are in flight")
		}
		for i := 0; i < len(r.entries); i++ {
			n := len(commands(t, r.entries[i], 3))
			if got := r.apply(t, b, i, n); len(got) != n {
				t.Errorf("entry %d of %d commands gave back %v", i, n, got)
			}
			synctest.Wait()
		}
		var got [][]string
		for _, e := range r.entries[inFlight:] {
			got = append(got, commands(t, e, 3))
		}
		want := [][]string{
			{string(cmd(command.KindAccept, "a")), string(cmd(command.KindAccept, "b"))},
			{string(cmd(command.KindControl, "alone"))},
			{string(cmd(command.KindAttempt, "c")), string(cmd(command.KindAccept, "d"))},
		}
		if !slices.EqualFunc(got, want, slices.Equal) {
			t.Errorf("entries %q, want %q", got, want)
		}
		b.close(time.Second)
		b.wait()
		if len(r.lost) > 0 || b.queue.Bytes() != 0 {
			t.Errorf("lost %v, %d bytes left", r.lost, b.queue.Bytes())
		}
	})
}

// A batch has no effect if it is committed in another term than it was proposed in.
func TestABatchIsVoidInAnotherTerm(t *testing.T) {
	data := command.AppendBatchHead(nil, command.Batch{Term: 3, Proposer: 1, Number: 1})
	data = command.AppendToBatch(data, cmd(command.KindAccept, "x"))
	if n := len(commands(t, data, 3)); n != 1 {
		t.Errorf("%d commands in its own term", n)
	}
	if n := len(commands(t, data, 4)); n != 0 {
		t.Errorf("%d commands in another term", n)
	}
	for cut := range data {
		var n int
		err := command.Each(data[:cut], 3, func([]byte) error { n++; return nil })
		if cut > 1 && err == nil && n > 0 {
			t.Errorf("cut at %d of %d it has %d commands", cut, len(data), n)
		}
	}
}

// When a term ends, queued and blocked commands are refused immediately. Entries in flight are
// reported once, when raft resolves them.
func TestBatcherRefusesCommandsWhenTermEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, r := newTestBatcher(1<<20, 4096)
		if err := b.append(0, proposals(command.KindAccept, "x")); !errors.Is(err, engine.ErrNotLeader) {
			t.Errorf("before any term: %v", err)
		}
		b.begin(1)
		for range inFlight {
			if err := b.append(1, proposals(command.KindAccept, "flying")); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
		}
		if err := b.append(1, proposals(command.KindAccept, "queued")); err != nil {
			t.Fatal(err)
		}
		waiting := make(chan error)
		go func() {
			waiting <- b.appendLater(1, engine.Proposal{Cmd: make([]byte, 4000)})
		}()
		synctest.Wait()
		if err := b.append(1, proposals(command.KindAccept, "x")); !errors.Is(err, engine.ErrOverloaded) {
			t.Errorf("while others wait for space: %v", err)
		}
		b.end()
		if err := <-waiting; !errors.Is(err, engine.ErrNotLeader) {
			t.Errorf("the blocked command: %v", err)
		}
		if !slices.Equal(r.refused, []any{"queued"}) || len(r.lost) > 0 {
			t.Errorf("refused %v, lost %v", r.refused, r.lost)
		}
		b.begin(2)
		if err := b.append(1, proposals(command.KindAccept, "late")); !errors.Is(err, engine.ErrNotLeader) {
			t.Errorf("of an earlier term: %v", err)
		}
		r.apply(t, b, 0, 1)               // raft may still apply an entry of the old term
		r.futures[1] <- raft.ErrNotLeader // it is not in raft's log
		for _, f := range r.futures[2:] {
			f <- raft.ErrLeadershipLost
		}
		synctest.Wait()
		if len(r.lost) != inFlight-2 || len(r.refused) != 2 {
			t.Errorf("lost %v, refused %v", r.lost, r.refused)
		}
		if b.queue.Bytes() != 0 || len(b.flights) != 0 {
			t.Errorf("%d bytes and %d entries left", b.queue.Bytes(), len(b.flights))
		}
		// An urgent command of the old term does not make the queue urgent in the new term.
		if err := b.appendLater(2, proposals(command.KindAttempt, "record")[0]); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		if r.proposed() != inFlight {
			t.Error("a deferred command was proposed immediately")
		}
		synctest.Sleep(maxDeferral) // the bubble's clock
		if n := r.proposed(); n != inFlight+1 {
			t.Fatalf("the deferred command was not proposed: %d entries", n)
		}
		r.apply(t, b, inFlight, 1)
		b.close(time.Second)
		b.wait()
	})
}

// A deferred command that waited for space is proposed, even if entries in flight took all the
// space.
func TestBatcherProposesDeferredCommandAfterFullQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, r := newTestBatcher(1<<20, 1024)
		b.begin(1)
		large := func() engine.Proposal {
			return engine.Proposal{Cmd: append(cmd(command.KindAttempt, ""), make([]byte, 800)...)}
		}
		const times = 200 // the waiter and the batcher race
		for i := range times {
			added := make(chan error)
			go func() { added <- b.appendLater(1, large()) }()
			synctest.Wait()
			if i > 0 { // the command waits for the previous entry, which is in flight
				r.apply(t, b, i-1, 1)
			}
			if err := <-added; err != nil {
				t.Fatal(err)
			}
			synctest.Sleep(maxDeferral) // the bubble's clock
			if n := r.proposed(); n != i+1 {
				t.Fatalf("%d entries after %d commands", n, i+1)
			}
		}
		r.apply(t, b, times-1, 1)
		b.close(time.Second)
		b.wait()
	})
}

func TestBatcherReportsAbandonedEntriesOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, r := newTestBatcher(1<<20, 4096)
		b.begin(1)
		for range inFlight {
			if err := b.append(1, proposals(command.KindAccept, "flying")); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
		}
		b.end()
		b.abandon()
		if len(r.lost) != inFlight || len(r.refused) != 0 || b.queue.Bytes() != 0 {
			t.Errorf("lost %v, refused %v, %d bytes left", r.lost, r.refused, b.queue.Bytes())
		}
		if cookies := r.apply(t, b, 0, 1); cookies != nil {
			t.Errorf("%v was reported twice", cookies)
		}
		r.futures[1] <- raft.ErrNotLeader
		r.futures[2] <- raft.ErrLeadershipLost
		synctest.Wait()
		if len(r.lost) != inFlight || len(r.refused) != 0 {
			t.Errorf("lost %v, refused %v", r.lost, r.refused)
		}
		b.close(time.Second)
		b.wait()
	})
}

// A deferred command waits for maxDeferral or for an urgent command.
func TestBatcherSharesEntryWithDeferredCommands(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, r := newTestBatcher(1<<20, 1<<20)
		b.begin(1)
		if err := b.appendLater(1, proposals(command.KindAttempt, "late")[0]); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		if len(r.entries) != 0 {
			t.Error("a deferred command was proposed immediately")
		}
		if err := b.append(1, proposals(command.KindAccept, "a")); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		if n := len(commands(t, r.entries[0], 1)); n != 2 {
			t.Errorf("%d commands in the entry", n)
		}
		if err := b.appendLater(1, proposals(command.KindAttempt, "late")[0]); err != nil {
			t.Fatal(err)
		}
		synctest.Sleep(maxDeferral) // the bubble's clock
		if len(r.entries) != 2 {
			t.Errorf("%d entries after it has waited", len(r.entries))
		}
		r.apply(t, b, 0, 2)
		r.apply(t, b, 1, 1)
		b.close(time.Second)
		b.wait()
	})
}

// close proposes the queued commands but does not wait for raft forever.
func TestBatcherCloseIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, r := newTestBatcher(1<<20, 1<<20)
		b.begin(1)
		for range inFlight + 1 {
			if err := b.append(1, proposals(command.KindAccept, "x")); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
		}
		b.close(time.Second)
		if err := b.append(1, proposals(command.KindAccept, "x")); !errors.Is(err, engine.ErrClosed) {
			t.Errorf("after close: %v", err)
		}
		for _, f := range r.futures {
			f <- raft.ErrRaftShutdown
		}
		b.wait()
		if len(r.lost) != inFlight || len(r.refused) != 1 {
			t.Errorf("%d lost of %d, %d refused", len(r.lost), inFlight, len(r.refused))
		}
	})
}

// A held batcher queues commands without proposing them. hold succeeds once no entry is in flight.
func TestBatcherHoldPausesProposals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, r := newTestBatcher(1<<20, 1<<20)
		b.begin(1)
		queue := func(text string) {
			t.Helper()
			if err := b.append(1, proposals(command.KindAccept, text)); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
		}
		queue("a")
		if b.hold(time.Second) {
			t.Error("hold succeeded with an entry in flight")
		}
		queue("b") // proposed, because hold has timed out
		held := make(chan bool)
		go func() { held <- b.hold(time.Second) }()
		synctest.Wait()
		queue("c")
		r.apply(t, b, 0, 1)
		r.apply(t, b, 1, 1)
		if !<-held || len(r.entries) != 2 {
			t.Errorf("hold failed, or %d entries were proposed instead of 2", len(r.entries))
		}
		b.release()
		synctest.Wait()
		if len(r.entries) != 3 {
			t.Errorf("%d entries after release, want 3", len(r.entries))
		}
		go func() { held <- b.hold(time.Second) }()
		synctest.Wait()
		b.end()
		if <-held {
			t.Error("hold succeeded after the term ended")
		}
		r.futures[2] <- raft.ErrLeadershipLost
		b.close(time.Second)
		b.wait()
	})
}

// raft may keep sending for a while after it has stopped reading responses.
func TestAPipelineWithoutAReaderDoesNotBlock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		inner := &instantPipeline{done: make(chan raft.AppendFuture, 2)}
		p := &trackingPipeline{
			AppendPipeline: inner, contacts: &contacts{now: time.Now, peers: make(map[raft.ServerID]contact)},
			out: make(chan raft.AppendFuture, maxQueuedResponses), closed: make(chan struct{}),
		}
		p.running.Go(p.forward)
		sent := make(chan struct{})
		go func() {
			defer close(sent)
			for range 100 {
				_, _ = p.AppendEntries(&raft.AppendEntriesRequest{}, &raft.AppendEntriesResponse{})
			}
		}()
		<-sent // synctest reports a deadlock if the sender blocks
		if err := p.Close(); err != nil {
			t.Error(err)
		}
	})
}

// An instantPipeline responds immediately, and blocks if its responses are not read.
type instantPipeline struct{ done chan raft.AppendFuture }

func (a *instantPipeline) AppendEntries(r *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	f := &simFuture{start: time.Now(), request: r, response: resp, done: make(chan struct{})}
	close(f.done)
	a.done <- f
	return f, nil
}

func (a *instantPipeline) Consumer() <-chan raft.AppendFuture { return a.done }
func (a *instantPipeline) Close() error                       { return nil }

func TestBatcherLetsCancellationsShareACommitWithinBounds(t *testing.T) {
	const entryBytes = 16 << 10
	for name, c := range map[string]struct {
		limit, commandBytes int
		between             command.Kind // follows each send
		want                int
	}{
		"cancellations":  {DefaultEntriesInFlight, 10, command.KindControl, maxFlights},
		"large changes":  {DefaultEntriesInFlight, entryBytes / 2, command.KindControl, 4},
		"only sends":     {DefaultEntriesInFlight, entryBytes / 2, command.KindAccept, DefaultEntriesInFlight},
		"a lower limit":  {1, 10, command.KindControl, 1},
		"a higher limit": {3, 10, command.KindControl, 3},
	} {
		synctest.Test(t, func(t *testing.T) {
			b, r := newTestBatcher(entryBytes, 4<<20)
			synctest.Wait()
			b.inFlight = c.limit
			b.begin(3)
			text := string(make([]byte, c.commandBytes))
			must(t, b.append(3, slices.Repeat(slices.Concat(proposals(command.KindAccept, text), proposals(c.between, text)), 50)))
			synctest.Wait()
			if got := r.proposed(); got != c.want {
				t.Errorf("%s: %d entries are in flight, want %d", name, got, c.want)
			}
			for i := 0; i < r.proposed(); i++ {
				r.apply(t, b, i, 1)
				synctest.Wait()
			}
			b.close(time.Second)
			b.wait()
		})
	}
}
