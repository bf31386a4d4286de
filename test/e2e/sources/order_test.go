package sources

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/must"
)

// addConsumer creates the source's consumer with a short ack wait.
func addConsumer(t *testing.T, s jetstream.Stream, maxAckPending int) jetstream.Consumer {
	c, err := s.CreateOrUpdateConsumer(t.Context(), jetstream.ConsumerConfig{Durable: "harepost", AckWait: 4 * time.Second, MaxAckPending: maxAckPending})
	must.NoError(t, err)
	return c
}

// A series is numbered sends, which take turns among ten ordering keys.
type series struct {
	b  *broker
	in *inbox
	n  int
}

func (s *series) publish(n int) {
	for range n {
		_, err := s.b.js.PublishAsync("hooks.a", []byte(envelope(s.in.send(s.n, fmt.Sprintf(`,"ordering_key":"k%d"`, s.n%10)))))
		must.NoError(s.b.t, err)
		s.n++
	}
	<-s.b.js.PublishAsyncComplete()
}

// check waits for all sends, and checks that each has one delivery, in the order of its key.
func (s *series) check() {
	s.b.t.Helper()
	bodies, counts, next := s.in.await(s.b.t, s.n), s.in.counts(), [10]int{0, 1, 2, 3, 4, 5, 6, 7, 8, 9}
	for _, body := range bodies {
		key := body[len(body)-1] - '0'
		if body != fmt.Sprint(next[key]) || counts[body] != 1 {
			s.b.t.Fatalf("%s has arrived in place of %d, in %d deliveries", body, next[key], counts[body])
		}
		next[key] += 10
	}
}

// take pulls messages and leaves them unacknowledged, as a reader does that is killed.
func take(t *testing.T, c jetstream.Consumer, n int) (taken []jetstream.Msg) {
	batch, err := c.Fetch(n, jetstream.FetchMaxWait(time.Minute))
	must.NoError(t, err)
	for m := range batch.Messages() {
		taken = append(taken, m)
	}
	must.Equal(t, "taken", len(taken), n)
	return taken
}

// A consumer's only reader accepts its messages in the stream's order.
func TestOrderHoldsWhenMessagesAreLeftUnacknowledged(t *testing.T) {
	t.Parallel()
	b := newBroker(t, nil)
	s, c := &series{b: b, in: newInbox(t)}, addConsumer(t, b.addStream(), 0)
	n := startNode(t)
	must.NoError(t, n.Stop(t.Context()))

	// Some return immediately and backwards, the earliest after the ack wait.
	s.publish(100)
	for _, m := range slices.Backward(take(t, c, 40)[20:]) {
		must.NoError(t, m.Nak())
	}
	must.NoError(t, n.Start(t.Context(), b.source("&poll=4s")))
	s.check()
	b.awaitEmpty()

	// A former leader's last pull takes messages from a running session.
	for _, rest := range []int{50, 0} {
		batch, err := c.Fetch(20, jetstream.FetchMaxWait(time.Minute))
		must.NoError(t, err)
		must.NoError(t, n.Pause())
		s.publish(20 + rest)
		var taken []jetstream.Msg
		for m := range batch.Messages() {
			taken = append(taken, m)
		}
		must.NoError(t, n.Resume())
		if rest > 0 {
			n.awaitSource("says why it waits", func(s *client.Source) bool {
				for _, m := range taken {
					must.NoError(t, m.InProgress())
				}
				return s.State == "waiting" && strings.Contains(s.Reason, "to keep the order")
			})
		}
		s.check()
		b.awaitEmpty()
	}
}

// A suspension keeps messages in the leader's hands at each fault.
func TestOrderHoldsThroughKillsAndChangesOfLeader(t *testing.T) {
	t.Parallel()
	b, ctx := newBroker(t, nil), t.Context()
	s, consumer := &series{b: b, in: newInbox(t)}, addConsumer(t, b.addStream(), 0)
	c, err := harness.NewCluster(harness.ClusterOptions{
		Program: []string{harnesstest.Program(t)}, Dir: t.TempDir(), AdminToken: adminToken, Flags: append([]string{b.source()}, serverFlags...),
	})
	must.NoError(t, err)
	defer func() {
		if c.Kill(); t.Failed() {
			t.Log(c.Output(20))
		}
	}()
	leader := func() *node {
		n, err := c.Leader(ctx)
		must.NoError(t, err)
		return &node{Server: n, t: t}
	}
	must.NoError(t, c.Start(ctx))
	_, err = leader().CreateAccount(ctx, "shop")
	must.NoError(t, err)
	for _, fault := range []func(old *harness.Server){
		func(old *harness.Server) { old.Kill(); must.NoError(t, c.Start(ctx)) },
		func(old *harness.Server) { must.NoError(t, c.Transfer(ctx, c.Nodes[(slices.Index(c.Nodes, old)+1)%3])) },
		func(old *harness.Server) { must.NoError(t, old.Pause()); leader(); must.NoError(t, old.Resume()) },
		func(*harness.Server) { b.conn.Close(); b.process.Kill(); b.start() },
	} {
		old := leader()
		old.run("accounts set shop --suspend", 0)
		s.publish(100)
		until(t, "the leader holds messages", func() (bool, any) {
			info, err := consumer.Info(ctx)
			return err == nil && info.NumAckPending > 0, err
		})
		fault(old.Server)
		until(t, "the account is resumed", func() (bool, any) { // a new leader may respond with 503 at first
			cmd := leader().command("accounts set shop --resume")
			output, err := cmd.CombinedOutput()
			return err == nil, string(output)
		})
		s.check()
		b.awaitEmpty()
	}
}

func TestConsumerWithASmallMaxAckPendingIsRead(t *testing.T) {
	t.Parallel()
	for _, limit := range []int{1, 100} {
		t.Run(fmt.Sprint(limit), func(t *testing.T) {
			t.Parallel()
			b := newBroker(t, nil)
			s, c := &series{b: b, in: newInbox(t)}, addConsumer(t, b.addStream(), limit)
			s.publish(30 + 4*limit)
			take(t, c, limit) // which fills the consumer
			n := startNode(t, b.source())
			s.check()
			n.awaitSource("has read all", func(s *client.Source) bool { return s.State == "reading" && s.Pending == 0 })
			if log := n.Process.Stderr.Tail(100); strings.Contains(log, "pull: ") {
				t.Errorf("a pull has failed:\n%s", log)
			}
		})
	}
}
