//go:build linux

package torture

import (
	"context"
	"crypto/rand"
	"fmt"
	"net/http"
	"time"

	"github.com/harepost/harepost/client"
)

// changeState makes every kind of state-changing request through one node. The log then contains
// every kind of command in the leader's version, which nodes of the other version must apply.
func (r *run) changeState(ctx context.Context, n *node) error {
	account, err := n.operator.CreateAccount(ctx, "changes "+rand.Text())
	if err != nil {
		return err
	}
	trusted, err := n.operator.CreateTrustedAccount(ctx, "changes "+rand.Text())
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
		func() error { return n.operator.DeleteAccount(ctx, trusted.AccountID) },
		func() error { return r.changeDeliveries(ctx, r.load.nodes[n.index]) },
		func() error { return r.changeApps(ctx, n) },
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

// changesPath is the path of changeApps' endpoints at the receiver, which accepts every request to it.
const changesPath = "/changes"

// changeApps creates an application with an endpoint and a message, changes each, and deletes the
// application. It does nothing in a run without fan-out.
func (r *run) changeApps(ctx context.Context, n *node) error {
	if r.fanOut == nil {
		return nil
	}
	api, url := r.fanOut.nodes[n.index], r.fanOut.url(changesPath)
	var created svixObject
	if err := api.call(ctx, http.MethodPost, "/app", "", `{"name":"Changes"}`, &created); err != nil {
		return err
	}
	app := "/app/" + created.ID
	endpoint, message := app+"/endpoint/changes", app+"/msg/changes"
	var attempts []string
	call := func(method, path, body string) func() error {
		return func() error { return api.call(ctx, method, path, created.ID, body, nil) }
	}
	for _, change := range []func() error{
		call("PUT", "/event-type/changes", `{"description":"Changes","schemas":{"1":{"type":"object"}}}`),
		call("PUT", "/operational-webhook/endpoint/changes", fmt.Sprintf(`{"uid":"changes","url":%q}`, url)),
		call("POST", app+"/endpoint", fmt.Sprintf(`{"uid":"changes","url":%q,"headers":{"X-Tenant":"17"}}`, url)),
		call("PATCH", endpoint, `{"eventTypes":["changes"],"throttleRate":100}`),
		call("POST", endpoint+"/secret/rotate", `{}`),
		call("POST", "/auth/app-portal-access/"+created.ID, `{}`),
		call("POST", "/auth"+app+"/expire-all", `{}`),
		call("POST", app+"/msg", `{"eventType":"changes","eventId":"changes","payload":{}}`),
		call("POST", message+"/endpoint/changes/resend", ""),
		func() error {
			return retryWhile(ctx, r.cluster.running, func() (err error) {
				if attempts, err = api.list(ctx, message+"/attempt?status=0"); err == nil && len(attempts) == 0 {
					return fmt.Errorf("%s has no successful attempt", message)
				}
				return err
			})
		},
		func() error { return call("DELETE", message+"/attempt/"+attempts[0]+"/content", "")() },
		call("DELETE", message+"/content", ""),
		call("DELETE", endpoint, ""),
		call("DELETE", app, ""),
		call("DELETE", "/event-type/changes?expunge=true", ""),
	} {
		if err := change(); err != nil {
			return err
		}
	}
	return nil
}
