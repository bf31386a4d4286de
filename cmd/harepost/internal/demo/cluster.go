package demo

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/internal/phrase"
)

const (
	demoSendsPerSecond = 400
	demoSenders        = 16                     // concurrent
	demoRetryDelay     = 100 * time.Millisecond // before a failed send is repeated
	demoLoadTime       = 3 * time.Second        // before the kill, and after another node has taken over
	demoClusterWait    = 30 * time.Second       // timeout for each cluster operation

	// demoToken is the admin token of the demo's nodes, which listen on loopback.
	demoToken = "admin-token-of-the-demo"
)

// runCluster shows a cluster of three processes whose leader is killed.
func (c *Cmd) runCluster(sh *terminal.Shell) (err error) {
	dir, err := makeTempDir()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	d, err := openClusterDemo(sh, dir)
	if err != nil {
		return fmt.Errorf("demo: %w", err)
	}
	defer func() { err = errors.Join(err, d.close()) }()
	if err := d.play(); err != nil {
		if sh.Ctx.Err() != nil {
			err = exit.ErrInterrupted
		}
		return fmt.Errorf("demo: %w", err)
	}
	if !c.Once {
		d.stayUp()
	}
	return nil
}

// A clusterDemo is three nodes, a receiver, and a ledger of accepted and received sends.
type clusterDemo struct {
	sh       *terminal.Shell
	p        terminal.Painter
	ledger   *harness.Ledger
	receiver *harness.Receiver
	cluster  *harness.Cluster
	key      string           // the account's API key
	clients  []*client.Client // one per node

	// Requests that had to be repeated: those that got an error, and those without a response.
	refused, noResponse atomic.Int64
}

// openClusterDemo starts the receiver. The nodes are started by play.
func openClusterDemo(sh *terminal.Shell, dir string) (*clusterDemo, error) {
	program, err := os.Executable()
	if err != nil {
		return nil, err
	}
	d := &clusterDemo{sh: sh, p: terminal.PainterFor(sh.Out), ledger: harness.NewLedger()}
	d.cluster, err = harness.NewCluster(harness.ClusterOptions{
		Program: []string{program}, Dir: dir, AdminToken: demoToken, Flags: []string{"--dev", "--log-format", "json"},
		Group: true, // Ctrl-C reaches only the demo, which then stops the nodes
	})
	if err != nil {
		return nil, err
	}
	d.receiver, err = harness.NewReceiver("127.0.0.1", d.ledger.Handler(0, http.StatusOK))
	return d, err
}

// close stops the nodes and the receiver.
func (d *clusterDemo) close() error {
	for _, c := range d.clients {
		c.CloseIdleConnections()
	}
	d.cluster.Kill()
	return d.receiver.Close()
}

// withTimeout returns a context with the timeout for one cluster operation.
func (d *clusterDemo) withTimeout() (context.Context, context.CancelFunc) {
	return context.WithTimeout(d.sh.Ctx, demoClusterWait)
}

// play runs the steps of the demo.
func (d *clusterDemo) play() error {
	leader, err := d.start()
	if err != nil {
		return err
	}
	fmt.Fprintf(d.sh.Out, "\n%s   %s is the leader; %d sends a second go to the three nodes in turn\n\n",
		d.p.Bold("1  Normal operation"), d.p.Bold(leader.ID), demoSendsPerSecond)
	sending, stop := context.WithCancel(d.sh.Ctx)
	var senders sync.WaitGroup
	senders.Go(func() { d.send(sending) })
	finish := func() { stop(); senders.Wait() }
	defer finish()
	if err := d.printProgress(demoLoadTime); err != nil {
		return err
	}
	if err := d.killLeader(leader); err != nil {
		return err
	}
	if err := d.restart(leader); err != nil {
		return err
	}
	finish()
	return d.count()
}

// start starts the nodes, creates an account and returns the leader.
func (d *clusterDemo) start() (*harness.Server, error) {
	ctx, cancel := d.withTimeout()
	defer cancel()
	if err := d.cluster.Start(ctx); err != nil {
		return nil, err
	}
	fmt.Fprintf(d.sh.Out, "\n%s   three server processes and a receiver\n\n", d.p.Bold("harepost demo --cluster"))
	t := terminal.NewTable("NODE", "PROCESS", "API", "CLUSTER PORT")
	for _, n := range d.cluster.Nodes {
		t.Add(terminal.Plain(n.ID), terminal.Plain(fmt.Sprint(n.Process.PID())), terminal.Plain(n.URL()), terminal.Plain(n.Peer))
	}
	t.Write(d.sh.Out, d.p, "  ")
	account, err := d.cluster.Nodes[0].CreateAccount(ctx, "demo")
	if err != nil {
		return nil, err
	}
	d.key = account.APIKey
	for _, n := range d.cluster.Nodes {
		c, err := n.Client(d.key)
		if err != nil {
			return nil, err
		}
		d.clients = append(d.clients, c)
	}
	return d.cluster.Leader(ctx)
}

// killLeader kills the leader and shows how the others continue.
func (d *clusterDemo) killLeader(leader *harness.Server) error {
	fmt.Fprintf(d.sh.Out, "\n%s   kill -9 %d\n\n", d.p.Bold("2  "+leader.ID+" is killed"), leader.Process.PID())
	refused, noResponse, killed := d.refused.Load(), d.noResponse.Load(), d.ledger.Now()
	leader.Kill()
	ctx, cancel := d.withTimeout()
	defer cancel()
	next, err := d.cluster.Leader(ctx)
	if err != nil {
		return err
	}
	if err := d.printProgress(demoLoadTime); err != nil {
		return err
	}
	var accepted, arrived []time.Duration
	d.ledger.Each(func(_ int, s *harness.SentRecord) {
		if s.Outcome == harness.Acknowledged {
			accepted = append(accepted, s.Ended)
		}
		for _, a := range s.Arrivals {
			arrived = append(arrived, a.At)
		}
	})
	fmt.Fprintf(d.sh.Out, "\n   %s is the new leader. Sends paused for %s, deliveries for %s.\n   %d requests failed and %d got no response; each was retried with its idempotency key.\n",
		d.p.Bold(next.ID), d.p.Bold(phrase.Duration(longestPause(killed, accepted))), d.p.Bold(phrase.Duration(longestPause(killed, arrived))),
		d.refused.Load()-refused, d.noResponse.Load()-noResponse)
	return nil
}

// longestPause returns the longest time without an event after from.
func longestPause(from time.Duration, events []time.Duration) (longest time.Duration) {
	slices.Sort(events)
	for _, at := range events {
		if at > from {
			longest, from = max(longest, at-from), at
		}
	}
	return longest
}

// restart starts the killed node again and waits until it has caught up.
func (d *clusterDemo) restart(n *harness.Server) error {
	fmt.Fprintf(d.sh.Out, "\n%s   it catches up from the leader\n\n", d.p.Bold("3  "+n.ID+" is restarted"))
	began := time.Now()
	ctx, cancel := d.withTimeout()
	defer cancel()
	if err := d.cluster.Start(ctx, n); err != nil {
		return err
	}
	if err := d.cluster.CaughtUp(ctx); err != nil {
		return err
	}
	fmt.Fprintf(d.sh.Out, "   %s has caught up in %s\n", d.p.Bold(n.ID), phrase.Duration(time.Since(began)))
	return nil
}

// count waits until all accepted sends have arrived, and prints the result.
func (d *clusterDemo) count() error {
	ctx, cancel := d.withTimeout()
	defer cancel()
	err := harness.Poll(ctx, 20*time.Millisecond, func() (bool, error) {
		missing, _ := d.ledger.Missing(d.ledger.Now())
		return missing == 0, nil
	})
	accepted, arrived, again := d.tally()
	fmt.Fprintf(d.sh.Out, "\n%s   accepted %s, arrived %s, duplicates %d\n", d.p.Bold("4  Result"),
		phrase.Count(int64(accepted)), phrase.Count(int64(arrived)), again)
	if err != nil {
		return fmt.Errorf("%d accepted sends have not arrived: %w", accepted-arrived, err)
	}
	if problems, examples := d.ledger.Problems(); problems > 0 {
		return fmt.Errorf("%d deliveries differ from their sends: %s", problems, examples[0])
	}
	fmt.Fprintf(d.sh.Out, "\n%s in %s\n\n", d.p.Green("Every accepted send was delivered"), phrase.Duration(d.ledger.Now()))
	return nil
}

// tally counts the accepted sends, the accepted sends that have arrived, and the accepted sends that
// have arrived more than once.
func (d *clusterDemo) tally() (accepted, arrived, again int) {
	d.ledger.Each(func(_ int, s *harness.SentRecord) {
		if s.Outcome != harness.Acknowledged {
			return
		}
		accepted++
		if len(s.Arrivals) > 0 {
			arrived++
		}
		if len(s.Arrivals) > 1 {
			again++
		}
	})
	return accepted, arrived, again
}

// printProgress prints the ledger's totals every second for the given duration.
func (d *clusterDemo) printProgress(duration time.Duration) error {
	second := time.NewTicker(time.Second)
	defer second.Stop()
	end := time.NewTimer(duration + 100*time.Millisecond)
	defer end.Stop()
	for {
		select {
		case <-second.C:
			accepted, arrived, _ := d.tally()
			fmt.Fprintf(d.sh.Out, "   %s  accepted %6d   delivered %6d   repeated requests %d\n", d.p.Dim(fmt.Sprintf("%5.1f s", d.ledger.Now().Seconds())),
				accepted, arrived, d.refused.Load()+d.noResponse.Load())
		case <-end.C:
			return nil
		case <-d.sh.Ctx.Done():
			return exit.ErrInterrupted
		}
	}
}

// send sends at the demo's rate until ctx ends, and returns when every send that has begun
// is accepted or the demo is interrupted.
func (d *clusterDemo) send(ctx context.Context) {
	ticks := make(chan struct{})
	var senders sync.WaitGroup
	for range demoSenders {
		senders.Go(func() {
			for range ticks {
				d.sendOne()
			}
		})
	}
	defer senders.Wait()
	defer close(ticks)
	ticker := time.NewTicker(time.Second / demoSendsPerSecond)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
		select {
		case ticks <- struct{}{}: // blocks while all senders are busy
		case <-ctx.Done():
			return
		}
	}
}

// sendOne makes one send, and repeats it with the next node until it is accepted.
func (d *clusterDemo) sendOne() {
	number, ok := d.ledger.Begin()
	if !ok {
		return // the ledger is full, which takes millions of sends
	}
	send := client.Send{
		Target: d.receiver.URL() + pathOrders, Body: harness.Body(number), IdempotencyKey: fmt.Sprintf("order-%d", number),
		Delivery: &client.Policy{BaseDelayMS: 100},
	}
	for try := 0; d.sh.Ctx.Err() == nil; try++ {
		began := d.ledger.Now()
		receipt, err := d.clients[(number+try)%len(d.clients)].Send(d.sh.Ctx, send)
		if err == nil {
			d.ledger.Acknowledge(number, receipt.QueueID, began)
			return
		}
		if _, responded := errors.AsType[*client.Error](err); responded {
			d.refused.Add(1)
		} else {
			d.noResponse.Add(1)
		}
		select {
		case <-time.After(demoRetryDelay):
		case <-d.sh.Ctx.Done():
		}
	}
}

// stayUp prints commands to try and waits for the user to stop the demo.
func (d *clusterDemo) stayUp() {
	nodes := d.cluster.Nodes
	fmt.Fprintf(d.sh.Out, "%s\n\n", d.p.Bold("The cluster is still running. Try:"))
	fmt.Fprintf(d.sh.Out, "  HAREPOST_ADMIN_TOKEN=%s harepost cluster status --url %s\n", demoToken, nodes[0].URL())
	fmt.Fprintf(d.sh.Out, "  curl -sS %s/v1/send -H 'Authorization: Bearer %s' -d '{\"target\":\"%s%s\",\"body\":{\"hello\":\"world\"}}'\n", nodes[1].URL(), d.key, d.receiver.URL(), pathOrders)
	fmt.Fprintf(d.sh.Out, "  kill -9 %d\n\n  %s\n\n", nodes[2].Process.PID(), d.p.Dim("Ctrl-C stops the demo and deletes its data."))
	<-d.sh.Ctx.Done()
}
