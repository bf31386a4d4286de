package sources

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/test/must"
)

// awaitCauses waits until each source has exactly the conditions with these kinds and parts of their causes.
func (n *node) awaitCauses(want map[string]string) {
	n.t.Helper()
	until(n.t, fmt.Sprint("the conditions are ", want), func() (bool, any) {
		list, err := n.api.Conditions(n.t.Context(), client.ConditionOptions{AllAccounts: true})
		if err != nil {
			return false, err
		}
		got := map[string]string{}
		for _, c := range list.Data {
			if strings.HasPrefix(c.Kind, "source_") {
				got[c.Subject.ID+" "+c.Kind] = c.Cause
			}
		}
		for key, part := range want {
			if !strings.Contains(got[key], part) {
				return false, got
			}
		}
		return len(got) == len(want), got
	})
}

// A stream that drops unread messages is a condition. Each stream gets 5 messages while the server runs, and 100
// while it is down.
func TestStreamsThatDropMessagesAreReported(t *testing.T) {
	t.Parallel()
	type config = jetstream.StreamConfig
	const work = jetstream.WorkQueuePolicy
	cases := []struct {
		config         config
		parameters     string
		lossy, dropped string
	}{
		{config{Name: "msgs", MaxMsgs: 10}, "", "max_msgs 10 with discard old", "at least 90 messages"},
		{config{Name: "work", Retention: work, MaxMsgs: 10}, "&allow_loss=true", "", "at least 90 messages"},
		{config{Name: "bytes", MaxBytes: 2000}, "", "max_bytes 2000", "has lost at least"},
		{config{Name: "age", Retention: work}, "", "max_age 1s", "at least 100 messages"},
		{config{Name: "each", MaxMsgsPerSubject: 10}, "", "max_msgs_per_subject 10", "at least 90 messages"},
		{config{Name: "interest", Retention: jetstream.InterestPolicy}, "", "interest retention", "up to 100 messages"},
		{config{Name: "filter", MaxMsgs: 10}, "&subject=filter.a", "max_msgs", "up to 90 messages"},
		{config{Name: "purged", Retention: work}, "", "", "at least 100 messages"},
		{config{Name: "taken", MaxMsgs: 200}, "", "max_msgs", "up to 100 messages"},
		{config{Name: "memory", Storage: jetstream.MemoryStorage}, "", "storage in memory", ""},
		{config{Name: "safe", Retention: work, MaxMsgs: 200, Discard: jetstream.DiscardNew}, "", "", ""},
		{config{Name: "shared", Retention: work}, "", "", ""},
		{config{Name: "part", Retention: work}, "&subject=part.a", "", ""},
	}
	b, in, ctx := newBroker(t, nil), newInbox(t), t.Context()
	streams, want := map[string]jetstream.Stream{}, map[string]string{}
	var flags []string
	for _, c := range cases {
		name := c.config.Name
		c.config.Subjects = []string{name + ".>"}
		s, err := b.js.CreateStream(ctx, c.config)
		must.NoError(t, err)
		streams[name], flags = s, append(flags, strings.Replace(b.source(c.parameters), "HOOKS", name, 1))
		if c.lossy != "" {
			want[name+" source_lossy"] = c.lossy
		}
		if c.dropped != "" {
			want[name+" source_dropped"] = c.dropped
		}
	}
	publish := func(n int) {
		for name := range streams {
			for range n {
				_, err := b.js.Publish(ctx, name+".a", []byte(envelope(in.send(0, `,"delay_ms":3600000`))))
				must.NoError(t, err)
			}
		}
	}
	n := startNode(t, flags...)
	awaitAll := func(accepted int) {
		until(t, "all sources have read their streams", func() (bool, any) {
			sources, err := n.api.Sources(ctx)
			for _, s := range sources {
				if s.State != "reading" || int(s.Accepted) < accepted {
					return false, s
				}
			}
			return err == nil, err
		})
	}
	awaitAll(0)
	publish(5)
	awaitAll(5)
	n.Kill()

	aging := streams["age"].CachedInfo().Config
	aging.MaxAge, aging.Duplicates = time.Second, time.Second
	_, err := b.js.UpdateStream(ctx, aging)
	must.NoError(t, err)
	must.NoError(t, streams["interest"].DeleteConsumer(ctx, "harepost"))
	publish(100)
	consumerOf := func(name string) jetstream.Consumer {
		c, err := streams[name].Consumer(ctx, "harepost")
		must.NoError(t, err)
		return c
	}
	for _, m := range append(take(t, consumerOf("shared"), 100), take(t, consumerOf("part"), 100)...) {
		must.NoError(t, m.DoubleAck(ctx))
	}
	take(t, consumerOf("taken"), 100) // as if by the killed server
	must.NoError(t, streams["taken"].Purge(ctx))
	must.NoError(t, streams["purged"].Purge(ctx))
	until(t, "the messages have aged", func() (bool, any) {
		info, err := streams["age"].Info(ctx)
		return err == nil && info.State.Msgs == 0, err
	})

	// A restart neither forgets the drops nor counts them again.
	for range 2 {
		must.NoError(t, n.Start(ctx))
		awaitAll(0)
		n.awaitCauses(want)
		n.run("status --kind source_dropped", 0, "The source msgs has lost at least 90 messages")
		n.Kill()
	}
}

// A subject that matches no message of the stream is a condition.
func TestMistypedSubjectIsReported(t *testing.T) {
	t.Parallel()
	b, in := newBroker(t, nil), newInbox(t)
	stream := b.addStream()
	_, err := stream.CreateOrUpdateConsumer(t.Context(), jetstream.ConsumerConfig{Durable: "other", FilterSubject: "hooks.other"})
	must.NoError(t, err)
	for _, subject := range []string{"hooks.other", "hooks.archive", "hooks.orders"} {
		b.publish(subject, envelope(in.send(1)))
	}
	n := startNode(t, b.source("&name=outside&consumer=a&subject=hoks.orders"), b.source("&name=inside&consumer=b&subject=hooks.ordrs"))
	want := map[string]string{"outside source_failing": "takes only hooks.>", "inside source_unmatched": "for no consumer, such as with hooks.orders"}
	n.awaitCauses(want)

	// A subject without messages is no fault while all others have their consumers.
	for _, name := range []string{"archive", "orders"} {
		_, err := stream.CreateOrUpdateConsumer(t.Context(), jetstream.ConsumerConfig{Durable: name, FilterSubject: "hooks." + name})
		must.NoError(t, err)
	}
	delete(want, "inside source_unmatched")
	n.awaitCauses(want)
}
