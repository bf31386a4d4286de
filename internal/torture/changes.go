//go:build linux

package torture

import (
	"context"
	"fmt"
	"time"

	"github.com/harepost/harepost/client"
)

// changeState makes every kind of state-changing request through one node. The log then contains
// every kind of command in the leader's version, which nodes of the other version must apply.
func (r *run) changeState(ctx context.Context, n *node) error {
	account, err := n.operator.CreateAccount(ctx, "changes")
	if err != nil {
		return err
	}
	limit := 1000
	api, err := n.Client(account.APIKey)
	if err != nil {
		return err
	}
	defer api.CloseIdleConnections()
	key, err := api.CreateKey(ctx)
	if err != nil {
		return err
	}
	for _, change := range []func() error{
		func() error { return api.DeleteKey(ctx, key.ID) },
		func() error { _, err := api.RotateSigningSecret(ctx, time.Minute); return err },
		func() error { _, err := api.AddDomain(ctx, "changes.example"); return err },
		func() error { return api.DeleteDomain(ctx, "changes.example") },
		func() error {
			_, err := n.operator.ChangeAccount(ctx, account.AccountID, client.AccountChange{RateLimitPerMinute: &limit})
			return err
		},
		func() error { return n.operator.DeleteAccount(ctx, account.AccountID) },
		func() error { return r.changeDeliveries(ctx, r.load.nodes[n.index]) },
	} {
		if err := change(); err != nil {
			return err
		}
	}
	return nil
}

// changeDeliveries makes two delayed sends with flow limits and an ordering key. It cancels one
// directly and the other with a bulk job.
func (r *run) changeDeliveries(ctx context.Context, api *client.Client) error {
	s := client.Send{
		Target: r.receiver.target(), DelayMS: time.Hour.Milliseconds(), Labels: []string{"changes"},
		FlowKey: "changes", Rate: 100, Parallelism: 2, OrderingKey: "changes", OnFailure: "skip",
	}
	first, err := api.Send(ctx, s)
	if err != nil {
		return err
	}
	if _, err := api.Send(ctx, s); err != nil {
		return err
	}
	if _, err := api.Cancel(ctx, first.QueueID); err != nil {
		return err
	}
	job, err := api.CancelAll(ctx, client.Bulk{Filter: client.Filter{Label: "changes"}})
	if err != nil {
		return err
	}
	job, err = api.WaitJob(ctx, job, nil)
	if err == nil && job.Status != client.JobDone {
		return fmt.Errorf("the job that cancels deliveries is %s", job.Status)
	}
	return err
}
