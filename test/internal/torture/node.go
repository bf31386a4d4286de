//go:build linux

package torture

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/client"
)

// A node is a server with its disk and, in an isolated run, its own network. Except for status, its
// methods may be called only by the goroutine that plays the events.
type node struct {
	*harness.Server
	index    int
	disk     disk
	operator *client.Client // has the operator's token
	log      *os.File       // nil without Options.LogDir

	starts atomic.Uint64
	single bool // a standalone server
}

// newNode prepares a node's disk. Its flags are set when all addresses are known.
func newNode(ctx context.Context, o *Options, net network, index int) (*node, error) {
	id := fmt.Sprintf("n%d", index+1)
	address, err := net.reserve(index)
	if err != nil {
		return nil, err
	}
	n := &node{index: index, single: o.Nodes == 1, Server: &harness.Server{
		ID: id, Program: []string{o.Program}, Address: address, AdminToken: adminToken, Launch: net.launcher(index),
	}}
	if n.disk, err = newDisk(ctx, o, filepath.Join(o.Dir, id)); err != nil {
		return nil, err
	}
	n.DataDir = filepath.Join(n.disk.dir(), "data")
	if n.operator, err = n.Client(""); err != nil {
		return nil, err
	}
	if o.LogDir != "" {
		if n.log, err = os.Create(filepath.Join(o.LogDir, id+".log")); err != nil {
			return nil, err
		}
		n.Log = n.log
	}
	return n, nil
}

func newDisk(ctx context.Context, o *Options, dir string) (disk, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	if o.Isolated {
		return newLoopDisk(ctx, dir, o.diskMebibytes())
	}
	return plainDisk(dir), nil
}

// start starts the node's process and returns without waiting until it serves.
func (n *node) start() error {
	start := n.starts.Add(1)
	if n.log != nil {
		fmt.Fprintf(n.log, "--- start %d of %s, %s\n", start, n.ID, time.Now().UTC().Format(time.RFC3339Nano))
	}
	return n.Begin()
}

// bootstrapFlag makes a node wait for its peers to form a new cluster.
const bootstrapFlag = "--bootstrap-expect="

// replace erases the node's disk, so that it joins the existing cluster at its next start.
func (n *node) replace() error {
	n.Flags = slices.DeleteFunc(n.Flags, func(flag string) bool { return strings.HasPrefix(flag, bootstrapFlag) })
	return n.disk.erase()
}

// waitExit waits at most d for the process to exit.
func (n *node) waitExit(ctx context.Context, d time.Duration) error {
	return sleepUnless(ctx, d, n.Process.Done())
}

// status returns the node's view of the cluster. A standalone server is reported as a leader that
// begins a new term at each start. status may be called concurrently.
func (n *node) status(ctx context.Context) (client.ClusterStatus, error) {
	if !n.single {
		return n.operator.Cluster(ctx)
	}
	_, err := n.operator.AccountsPage(ctx, 1, "") // checks only that the server is running
	return client.ClusterStatus{
		NodeID: n.ID, Role: harness.RoleLeader, LeaderID: &n.ID, Term: n.starts.Load(), Nodes: []client.ClusterNode{{Voter: true}},
	}, err
}

// waitStatus retries status until the node responds.
func (n *node) waitStatus(ctx context.Context) (s client.ClusterStatus, err error) {
	err = retry(ctx, func() (err error) {
		s, err = n.status(ctx)
		return err
	})
	return s, err
}

func (n *node) close() error {
	n.Kill()
	n.operator.CloseIdleConnections()
	if n.log == nil {
		return nil
	}
	return n.log.Close()
}

// sleep waits for d or until ctx is done.
func sleep(ctx context.Context, d time.Duration) error { return sleepUnless(ctx, d, nil) }

func sleepUnless(ctx context.Context, d time.Duration, ended <-chan struct{}) error {
	select {
	case <-ended:
		return nil
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// retry calls f every 100 ms until it succeeds or ctx is done. The returned error includes f's last
// error.
func retry(ctx context.Context, f func() error) error {
	return retryWhile(ctx, func() error { return nil }, f)
}

// retryWhile is like retry but stops early when condition returns an error.
func retryWhile(ctx context.Context, condition, f func() error) error {
	var last error
	err := harness.Poll(ctx, 100*time.Millisecond, func() (bool, error) {
		if last = f(); last == nil {
			return true, nil
		}
		return false, condition()
	})
	if err == nil {
		return nil
	}
	return errors.Join(err, last)
}
