package sources

import (
	"bufio"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/must"
)

// A broker is a nats-server with JetStream, over all its restarts.
type broker struct {
	t       *testing.T
	address string
	args    []string
	options []nats.Option
	process *harness.Process
	conn    *nats.Conn
	js      jetstream.JetStream
}

func newBroker(t *testing.T, flags []string, options ...nats.Option) *broker {
	harnesstest.Need(t, "nats-server")
	b := &broker{t: t, address: harnesstest.Address(t), options: append(options, nats.NoReconnect())}
	_, port, _ := net.SplitHostPort(b.address)
	b.args = append([]string{"nats-server", "--jetstream", "--addr", "127.0.0.1", "--port", port, "--store_dir", t.TempDir()}, flags...)
	b.start()
	t.Cleanup(func() { b.conn.Close(); b.process.Kill() })
	return b
}

func (b *broker) start() {
	var err error
	b.process, err = harness.Start(harness.Command{Args: b.args})
	must.NoError(b.t, err)
	until(b.t, "the broker accepts connections", func() (bool, any) {
		b.conn, err = nats.Connect(b.address, b.options...)
		return err == nil, fmt.Sprint(err, b.process.Stderr.Tail(5))
	})
	b.js, err = jetstream.New(b.conn, jetstream.WithDefaultTimeout(time.Minute))
	must.NoError(b.t, err)
}

// addStream creates HOOKS as a work queue, which deletes a message when it is acknowledged.
func (b *broker) addStream() jetstream.Stream {
	s, err := b.js.CreateStream(b.t.Context(), jetstream.StreamConfig{Name: "HOOKS", Subjects: []string{"hooks.>"}, Retention: jetstream.WorkQueuePolicy})
	must.NoError(b.t, err)
	return s
}

func (b *broker) publish(subject string, messages ...string) {
	for part := range slices.Chunk(messages, 200) {
		for _, m := range part[1:] {
			must.NoError(b.t, b.conn.Publish(subject, []byte(m)))
		}
		_, err := b.js.Publish(b.t.Context(), subject, []byte(part[0]))
		must.NoError(b.t, err)
	}
}

func (b *broker) awaitEmpty() {
	b.t.Helper()
	until(b.t, "the stream is empty", func() (bool, any) {
		s, err := b.js.Stream(b.t.Context(), "HOOKS")
		if err != nil {
			return false, err
		}
		return s.CachedInfo().State.Msgs == 0, s.CachedInfo().State
	})
}

func (b *broker) source(more ...string) string {
	return "--source=nats://" + b.address + "?account=shop&stream=HOOKS" + strings.Join(more, "")
}

func envelope(request string) string { return `{"request":` + request + `}` }

// A refused request is kept with its error, and blocks no other.
func TestJetStreamDeliversAndRecordsUnreadableMessages(t *testing.T) {
	t.Parallel()
	in, ca := newInbox(t), cmdtest.NewAuthority(t)
	cert, key := ca.PairFor(ca.Valid("localhost"))
	b := newBroker(t, []string{"--auth", "the-token", "--tls", "--tlscert", cmdtest.TempFile(t, string(cert)), "--tlskey", cmdtest.TempFile(t, string(key))},
		nats.Token("the-token"), nats.Secure(&tls.Config{RootCAs: ca.Pool(), ServerName: "localhost"}))
	token := filepath.Join(t.TempDir(), "token")
	cmdtest.WriteFile(t, token, []byte("wrong"))
	n := startNode(t, strings.Replace(b.source("&token_file=", token, "&ca_file=", cmdtest.TempFile(t, string(ca.PEM))), "127.0.0.1", "localhost", 1))
	n.addApp("acme", in)
	n.awaitFailure("Authorization Violation")
	cmdtest.WriteFile(t, token, []byte("the-token\r\n"))
	n.awaitFailure("there is no stream HOOKS")
	stream := b.addStream()

	message := func(app string) string {
		return `{"app":"` + app + `","request":{"eventType":"paid","payload":{"to":"` + app + `"}}}`
	}
	for _, m := range []string{"not JSON", message("later"), message("acme"), `{"key":"k","request":` + in.send(1) + `}`, `{"key":"k","request":` + in.send(1) + `}`} {
		b.publish("hooks.a", m)
	}
	b.awaitEmpty()
	n.awaitIdle()
	must.Equal(t, "the deliveries", in.counts(), map[string]int{"1": 1, `{"to":"acme"}`: 1})

	// The stream has deleted the refused messages, and the server keeps them through a crash.
	n.Kill()
	must.NoError(t, n.Start(t.Context()))
	n.awaitSource("counts them", func(s *client.Source) bool { return s.Refused == 2 })
	n.run("sources refused HOOKS", 0, "malformed JSON", "later")
	n.addApp("later", in)
	n.run("sources retry HOOKS", 0, "2 requests")
	must.Equal(t, "the retried message", in.await(t, 3)[2], `{"to":"later"}`)
	n.run("sources purge HOOKS --yes", 0, "1 request is deleted")
	n.awaitSource("has none left", func(s *client.Source) bool { return s.Refused == 0 })

	// A consumer that gives up is refused.
	must.NoError(t, n.Stop(t.Context()))
	must.NoError(t, stream.DeleteConsumer(t.Context(), "harepost"))
	_, err := stream.CreateOrUpdateConsumer(t.Context(), jetstream.ConsumerConfig{Durable: "harepost", MaxDeliver: 3})
	must.NoError(t, err)
	must.NoError(t, n.Start(t.Context()))
	n.awaitFailure("could lose messages")
	must.NoError(t, stream.DeleteConsumer(t.Context(), "harepost"))

	// Messages wait in order while the account is suspended, and the source outlasts a restart of the broker.
	n.run("accounts set shop --suspend", 0)
	for i := range 40 {
		b.publish("hooks.a", envelope(in.send(100+i, `,"ordering_key":"k"`)))
	}
	n.awaitSource("waits", func(s *client.Source) bool { return s.State == "waiting" && s.Pending == 40 && s.LagSeconds > 0 })
	n.run("accounts set shop --resume", 0)
	b.awaitEmpty()
	b.conn.Close()
	_ = b.process.Stop(t.Context()) // its exit status differs between releases
	n.awaitFailure("connect to")
	b.start()
	b.publish("hooks.a", envelope(in.send(140, `,"ordering_key":"k"`)))
	for i, body := range in.await(t, 44)[3:] {
		must.Equal(t, "the next in order", body, fmt.Sprint(100+i))
	}
}

// The session does not notice the replacement, and the new stream repeats a sequence number and a body.
func TestStreamThatIsReplacedBetweenTwoPullsLosesNothing(t *testing.T) {
	t.Parallel()
	in, b := newInbox(t), newBroker(t, nil)
	b.addStream()
	b.publish("hooks.a", envelope(in.send(1)))
	n := startNode(t, b.source("&poll=1s"))
	n.awaitSource("has begun its pause", func(s *client.Source) bool { return s.State == "reading" && s.Accepted == 1 })
	must.NoError(t, b.js.DeleteStream(t.Context(), "HOOKS"))
	_, err := b.addStream().CreateOrUpdateConsumer(t.Context(), jetstream.ConsumerConfig{Durable: "harepost"})
	must.NoError(t, err)
	b.publish("hooks.a", envelope(in.send(1)))
	b.awaitEmpty()
	n.awaitIdle()
	must.Equal(t, "the deliveries", in.counts(), map[string]int{"1": 2})
}

func TestServersTakeASubjectEach(t *testing.T) {
	t.Parallel()
	b, in := newBroker(t, nil), newInbox(t)
	b.addStream()
	for _, part := range []string{"a", "b"} {
		n := startNode(t, b.source("&consumer=", part, "&subject=hooks.", part))
		n.addApp("app-"+part, in) // the other server would refuse its messages
		b.publish("hooks."+part, `{"app":"app-`+part+`","request":{"eventType":"paid","payload":{"part":"`+part+`"}}}`)
	}
	must.Equal(t, "the arrivals", slices.Sorted(slices.Values(in.await(t, 2))), []string{`{"part":"a"}`, `{"part":"b"}`})
}

// proxy forwards one connection to the broker. edit replaces each line of the client, or ends the connection.
func (b *broker) proxy(edit func(line string) (forwarded string, ok bool)) (address string) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	must.NoError(b.t, err)
	var copying sync.WaitGroup
	b.t.Cleanup(func() { ln.Close(); copying.Wait() })
	copying.Go(func() {
		conn, err := ln.Accept()
		if err != nil {
			return
		}
		defer conn.Close()
		server, err := net.Dial("tcp", b.address)
		if err != nil {
			return
		}
		defer server.Close()
		copying.Go(func() { _, _ = io.Copy(conn, server) })
		for lines := bufio.NewReader(conn); err == nil; {
			var line string
			line, err = lines.ReadString('\n')
			forwarded, ok := edit(line)
			if !ok {
				return
			}
			_, _ = io.WriteString(server, forwarded)
		}
	})
	return ln.Addr().String()
}

// loseAcks forwards one connection to the broker, until its client has acknowledged a number of
// messages. It then closes lost, and the connection.
func (b *broker) loseAcks(after int) (address string, lost <-chan struct{}) {
	losing := make(chan struct{})
	return b.proxy(func(line string) (string, bool) {
		if strings.HasPrefix(line, "PUB $JS.ACK.") {
			if after--; after < 0 {
				close(losing)
			}
		}
		return line, after >= 0
	}), losing
}

// Servers that share a consumer lose nothing, and a killed server leaves at most 500 duplicates. A server is killed
// at the worst moment: it has accepted a batch, and not acknowledged all of it. It returns only after the others have
// emptied the stream.
func TestThreeServersShareAConsumerThroughAKill(t *testing.T) {
	t.Parallel()
	const maxDuplicates = 500
	b, in := newBroker(t, nil), newInbox(t)
	config := jetstream.ConsumerConfig{Durable: "harepost", AckWait: 15 * time.Second, MaxAckPending: 10_000}
	_, err := b.addStream().CreateOrUpdateConsumer(t.Context(), config)
	must.NoError(t, err)
	nodes := []*node{startNode(t, b.source()), startNode(t, b.source()), startNode(t)}
	victim := nodes[2]
	must.NoError(t, victim.Stop(t.Context()))
	proxy, lost := b.loseAcks(400)
	must.NoError(t, victim.Start(t.Context(), strings.Replace(b.source(), b.address, proxy, 1)))
	for _, n := range nodes {
		n.awaitSource("reads", func(s *client.Source) bool { return s.State == "reading" })
	}
	published := 0
	publish := func() {
		messages := make([]string, 2000)
		for i := range messages {
			messages[i], published = envelope(in.send(published)), published+1
		}
		b.publish("hooks.a", messages...)
	}
	until(t, "the victim has lost an acknowledgement", func() (bool, any) {
		select {
		case <-lost:
			return true, nil
		default:
			if s, err := b.js.Stream(t.Context(), "HOOKS"); err == nil && s.CachedInfo().State.Msgs == 0 {
				publish()
			}
			return false, published
		}
	})
	victim.Kill()
	publish()
	b.awaitEmpty()
	must.NoError(t, victim.Start(t.Context(), b.source()))
	in.await(t, published)
	for _, n := range nodes {
		n.awaitIdle()
	}
	duplicates := 0
	for _, n := range in.counts() {
		duplicates += n - 1
	}
	if t.Logf("%d duplicates among %d messages", duplicates, published); duplicates == 0 || duplicates > maxDuplicates {
		t.Errorf("want 1 to %d", maxDuplicates)
	}
}

func TestJetStreamHandsAMessageToAnOpenPull(t *testing.T) {
	t.Parallel()
	in, b := newInbox(t), newBroker(t, nil)
	stream := b.addStream()
	n := startNode(t, b.source("&poll=1s"))
	for i := range 3 {
		until(t, "a pull is open", func() (bool, any) {
			consumer, err := stream.Consumer(t.Context(), "harepost")
			return err == nil && consumer.CachedInfo().NumWaiting == 1, err
		})
		b.publish("hooks.a", envelope(in.send(i)))
		in.await(t, i+1)
		must.NoError(t, n.Stop(t.Context()))
		consumer, err := stream.Consumer(t.Context(), "harepost")
		must.NoError(t, err)
		must.Equal(t, "the pulls and messages that a stop has left", consumer.CachedInfo().NumWaiting+consumer.CachedInfo().NumAckPending, 0)
		must.NoError(t, n.Start(t.Context()))
	}
	b.awaitEmpty()
}

// NATS drops an open pull without a response if a message arrives just as the pull expires. The proxy
// drops every open pull, and takes no second connection, so the source must not fail.
func TestOpenPullThatGetsNoResponseDoesNotFailTheSource(t *testing.T) {
	t.Parallel()
	in, b := newInbox(t), newBroker(t, nil)
	b.addStream()
	var dropped atomic.Bool
	var head string // of the pull whose body is the next line
	proxy := b.proxy(func(line string) (string, bool) {
		if strings.HasPrefix(line, "PUB $JS.API.CONSUMER.MSG.NEXT.") {
			head = line
			return "", true
		}
		line, head = head+line, ""
		if strings.Contains(line, `"no_wait":false`) {
			dropped.Store(true)
			return "", true
		}
		return line, true
	})
	startNode(t, strings.Replace(b.source("&poll=1s"), b.address, proxy, 1))
	until(t, "an open pull is dropped", func() (bool, any) { return dropped.Load(), nil })
	b.publish("hooks.a", envelope(in.send(1)))
	in.await(t, 1)
	b.awaitEmpty()
}
