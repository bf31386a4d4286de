//go:build linux

package torture

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"time"

	"github.com/harepost/harepost/bench/harness"
)

// readVersions returns the versions of the two programs by their paths; nil if there is
// only one program.
func readVersions(ctx context.Context, o *Options) (map[string]string, error) {
	if o.Other == "" {
		return nil, nil
	}
	versions := map[string]string{}
	for _, program := range []string{o.Program, o.Other} {
		cmd := exec.CommandContext(ctx, program, "version", "--json")
		cmd.Env = harness.Environment()
		text, err := cmd.Output()
		if err != nil {
			return nil, fmt.Errorf("torture: version of %s: %w", program, err)
		}
		var v struct{ Version string }
		if err := json.Unmarshal(text, &v); err != nil {
			return nil, fmt.Errorf("torture: version of %s: %w", program, err)
		}
		versions[program] = v.Version
	}
	if versions[o.Program] == versions[o.Other] {
		return nil, fmt.Errorf("torture: %s and %s have the same version, %s: an upgrade needs two different versions",
			o.Program, o.Other, versions[o.Other])
	}
	return versions, nil
}

func (n *node) program() string { return n.Program[0] }

// upgradeAll restarts each node in turn with the other program. While versions are mixed,
// leadership alternates between them.
func (r *run) upgradeAll(ctx context.Context, e *Event) error {
	to := r.options.Other
	if r.cluster.nodes[0].program() == to {
		to = r.options.Program
	}
	e.describe("to %s: ", r.versions[to])
	r.faultInjected()
	order := r.random.Perm(len(r.cluster.nodes))
	for done, i := range order {
		n := r.cluster.nodes[i]
		n.Program = []string{to}
		if err := r.restart(ctx, e, n); err != nil {
			return err
		}
		if err := r.waitVersionsKnown(ctx); err != nil {
			return err
		}
		if done == len(order)-1 {
			return nil
		}
		for range 2 { // once for each version
			if err := r.switchLeaderVersion(ctx, e); err != nil {
				return err
			}
		}
	}
	return nil
}

// waitVersionsKnown waits until every node reports the version that each node runs.
func (r *run) waitVersionsKnown(ctx context.Context) error {
	ctx, cancel := context.WithTimeoutCause(ctx, r.options.RecoveryTimeout, errors.New("the nodes do not report each other's versions"))
	defer cancel()
	return retryWhile(ctx, r.cluster.running, func() error {
		for _, n := range r.cluster.nodes {
			s, err := n.status(ctx)
			if err != nil {
				return err
			}
			reported := map[string]string{}
			for _, m := range s.Nodes {
				if m.Version != nil {
					reported[m.NodeID] = *m.Version
				}
			}
			for _, m := range r.cluster.nodes {
				if want := r.versions[m.program()]; reported[m.ID] != want {
					return fmt.Errorf("%s reports version %q of %s, which runs %q", n.ID, reported[m.ID], m.ID, want)
				}
			}
		}
		return nil
	})
}

// switchLeaderVersion transfers leadership to a node of the other version and makes it write every
// kind of command.
func (r *run) switchLeaderVersion(ctx context.Context, e *Event) error {
	leader := r.watch.current()
	var others []*node
	for _, n := range r.cluster.nodes {
		if n.program() != leader.program() {
			others = append(others, n)
		}
	}
	to := r.pick(others)
	transferring, cancel := context.WithTimeoutCause(ctx, r.options.RecoveryTimeout, errors.New("the leadership transfer timed out"))
	defer cancel()
	err := retryWhile(transferring, r.cluster.running, func() error {
		if err := r.cluster.servers.Transfer(transferring, to.Server); err != nil {
			return err
		}
		if r.watch.current() != to {
			return fmt.Errorf("%s has not been seen as the leader", to.ID)
		}
		return nil
	})
	if err != nil {
		return err
	}
	e.describe("(leader %s) ", to.ID)
	if err := retryWhile(transferring, r.cluster.running, func() error { return r.changeState(transferring, to) }); err != nil {
		return fmt.Errorf("change the state through %s: %w", to.ID, err)
	}
	return sleep(ctx, r.duration(500*time.Millisecond, 5*time.Second))
}
