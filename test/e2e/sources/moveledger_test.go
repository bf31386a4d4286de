package sources

import (
	"context"
	"fmt"
	"maps"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/test/svixuser"
)

// startReplicatedStream starts three brokers as one cluster, with HOOKS on all of them.
func startReplicatedStream(t *testing.T) (brokers []*broker) {
	var routes []string
	for range 3 {
		routes = append(routes, "nats://"+harnesstest.Address(t))
	}
	for i, route := range routes {
		brokers = append(brokers, newBroker(t, []string{"--name", fmt.Sprint("n", i), "--cluster_name", "c", "--cluster", route, "--routes", strings.Join(routes, ",")}))
	}
	until(t, "the brokers have made the stream", func() (bool, any) {
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		_, err := brokers[0].js.CreateStream(ctx, jetstream.StreamConfig{Name: "HOOKS", Subjects: []string{"hooks.>"}, Retention: jetstream.WorkQueuePolicy, Replicas: 3})
		return err == nil, err
	})
	return brokers
}

// A directory is the company's side: it knows each customer's part, and numbers the messages.
type directory struct {
	js jetstream.JetStream

	mu        sync.Mutex // held during a publication, so that a switch lies between two
	parts     map[string]int
	published map[string]int
}

// publish returns when the stream has the message, or ctx is done.
func (d *directory) publish(ctx context.Context, app string, part, n int) error {
	key := fmt.Sprint(app, "-", n)
	text := fmt.Appendf(nil, `{"key":%q,"app":%q,"request":{"eventType":"paid","payload":{"n":%d}}}`, key, app, n)
	return harness.Poll(ctx, 50*time.Millisecond, func() (bool, error) {
		ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
		defer cancel()
		_, err := d.js.Publish(ctx, fmt.Sprint("hooks.", part), text, jetstream.WithMsgID(key))
		return err == nil, nil
	})
}

// publishRound publishes the next message of each customer.
func (d *directory) publishRound(ctx context.Context) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for app, part := range d.parts {
		if d.publish(ctx, app, part, d.published[app]) == nil {
			d.published[app]++
		}
	}
}

func (d *directory) counts() map[string]int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return maps.Clone(d.published)
}

// firstArrivals returns a receiver's bodies in the order of their first arrival. A repeat must have the
// id of the first.
func firstArrivals(t *testing.T, r *svixuser.Receiver) (bodies []string) {
	ids := map[string]string{}
	for _, a := range r.Arrivals() {
		if id, seen := ids[a.Body]; !seen {
			ids[a.Body], bodies = a.ID(), append(bodies, a.Body)
		} else if id != a.ID() {
			t.Fatalf("%s has become the two messages %s and %s", a.Body, id, a.ID())
		}
	}
	return bodies
}

// Moving a customer loses and repeats no message, and keeps the order. Three servers read a subject each. While acme
// moves from the first to the second, both are killed, as is the command, and one message is published to the old
// subject too late.
func TestCustomerMovesAmongThreeServersThroughKills(t *testing.T) {
	t.Parallel()
	brokers, apps := startReplicatedStream(t), []string{"acme", "bolt", "cask"}
	d := &directory{js: brokers[0].js, parts: map[string]int{}, published: map[string]int{}}
	var nodes []*node
	ordered, plain, secrets := map[string]*svixuser.Receiver{}, map[string]*svixuser.Receiver{}, map[*svixuser.Receiver]string{}
	for part, uid := range apps {
		name := fmt.Sprint("part-", part)
		until(t, "the brokers have made "+name, func() (bool, any) {
			config := jetstream.ConsumerConfig{Durable: name, FilterSubject: fmt.Sprint("hooks.", part), AckWait: 8 * time.Second}
			_, err := d.js.CreateOrUpdateConsumer(t.Context(), "HOOKS", config)
			return err == nil, err
		})
		n := startNode(t, brokers[part].source("&create_apps=false&consumer=", name, fmt.Sprint("&subject=hooks.", part)), quickRetries)
		app := n.org().NewApp(svixuser.Member("uid", uid))
		for _, receivers := range []map[string]*svixuser.Receiver{plain, ordered} {
			r := svixuser.NewReceiver(t, 200)
			endpoint := app.NewEndpoint(r.URL)
			receivers[uid], secrets[r] = r, endpoint.Secret()
			endpoint.Put("/order", `{"ordered":%t}`, r == ordered[uid]).Is(204)
		}
		nodes, d.parts[uid] = append(nodes, n), part
	}
	old, next := nodes[0], nodes[1]

	load, stopLoad := context.WithCancel(t.Context())
	var publisher sync.WaitGroup
	defer publisher.Wait()
	defer stopLoad()
	publisher.Go(func() {
		_ = harness.Poll(load, 50*time.Millisecond, func() (bool, error) { d.publishRound(t.Context()); return false, nil }) // until stopLoad
	})
	flow := func() {
		t.Helper()
		body := fmt.Sprintf(`{"n":%d}`, d.counts()["acme"]+5)
		until(t, body+" has arrived", func() (bool, any) {
			bodies := firstArrivals(t, plain["acme"])
			return strings.Contains(strings.Join(bodies, ""), body), len(bodies)
		})
	}
	flow()
	ordered["acme"].Respond(svixuser.Hang)
	flow() // the old server has a backlog

	old.run(moveTo(next, "--prepare"), 0, "Both servers accept")
	d.mu.Lock()
	late := d.published["acme"] // a slow publisher has taken this number and the old part
	d.parts["acme"], d.published["acme"] = 1, late+1
	d.mu.Unlock()
	flow()

	command, err := harness.Start(harness.Command{
		Args: append([]string{harnesstest.Program(t)}, strings.Fields(moveTo(next, "--url", old.URL(), "--admin-token", adminToken))...),
	})
	must.NoError(t, err)
	defer command.Kill()
	until(t, "the old server refuses", func() (bool, any) {
		app, err := old.api.App(t.Context(), "acme")
		return app.MovedTo == next.URL(), fmt.Sprint(err, command.Stderr.Tail(5))
	})
	command.Kill()
	old.Kill()
	must.NoError(t, d.publish(t.Context(), "acme", 0, late))
	flow()
	next.Kill()
	ordered["acme"].Respond(200)
	for _, n := range []*node{next, old} {
		must.NoError(t, n.Start(t.Context()))
	}
	flow()

	old.awaitSource("has refused the late message", func(s *client.Source) bool { return s.Refused == 1 })
	old.run("sources refused HOOKS --json", 0, "the application has moved", next.URL())
	old.run(moveTo(next), 1, "has refused 1 message", "--accept-refused")
	old.run(moveTo(next, "--accept-refused"), 0, "acme has moved")
	old.acme().Post("/msg", payment).Fails(400, "application_moved")
	flow()
	stopLoad()
	publisher.Wait()
	brokers[0].awaitEmpty()

	for app, count := range d.counts() {
		want := make([]string, count)
		for n := range want {
			want[n] = fmt.Sprintf(`{"n":%d}`, n)
		}
		for _, r := range []*svixuser.Receiver{plain[app], ordered[app]} {
			until(t, "all of "+app+" have arrived", func() (bool, any) { n := len(firstArrivals(t, r)); return n >= count, n })
		}
		must.Equal(t, "the order of "+app, firstArrivals(t, ordered[app]), want)
	}
	for _, n := range nodes {
		n.awaitIdle()
		n.awaitSource("has no refused message", func(s *client.Source) bool { return s.Refused == 0 })
	}
	for app, count := range d.counts() {
		for _, r := range []*svixuser.Receiver{plain[app], ordered[app]} {
			must.Equal(t, "the messages of "+app, len(firstArrivals(t, r)), count)
			for _, a := range r.Arrivals() {
				a.SignedBy(secrets[r])
			}
		}
	}
	t.Logf("published %v; acme switched at %d", d.counts(), late)
}
