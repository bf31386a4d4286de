package smoke

import (
	"encoding/json"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/client/webhook"
	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/must"
)

func TestMain(m *testing.M) { cmdtest.Main(m) }

func TestSendIsRetriedAndDelivered(t *testing.T) {
	t.Parallel()
	u := newUser(t, startServer(t, t.TempDir()))
	target := startTarget(t, http.StatusInternalServerError, http.StatusOK)

	var d client.Delivery
	out := u.run("send", target.URL(), "--data", `{"order":1}`, "--sign", "--base-delay", "100ms", "--wait", "--json")
	must.NoError(t, json.Unmarshal([]byte(out), &d))
	if d.Status != "delivered" || len(d.Attempts) != 2 {
		t.Errorf("want a delivery after two attempts, got %s", out)
	}
	for range 2 {
		target.next().check(t, d.QueueID, `{"order":1}`, u.SigningSecret)
	}
}

func TestMessageReachesEachSubscribedEndpoint(t *testing.T) {
	t.Parallel()
	u := newUser(t, startServer(t, t.TempDir()))
	u.run("event-types", "create", "order.paid")
	u.run("event-types", "create", "order.refunded")
	u.run("apps", "create", "Shop", "--uid", "shop")
	all, paid, refunded := startTarget(t, http.StatusOK), startTarget(t, http.StatusOK), startTarget(t, http.StatusOK)
	u.run("endpoints", "create", "shop", all.URL(), "--uid", "all")
	u.run("endpoints", "create", "shop", paid.URL(), "--uid", "paid", "--event-type", "order.paid")
	u.run("endpoints", "create", "shop", refunded.URL(), "--uid", "refunded", "--event-type", "order.refunded")

	// An endpoint that got a message of the other type would have it in place of its next one.
	for _, event := range []struct {
		eventType string
		reaches   map[string]*target
	}{
		{"order.paid", map[string]*target{"all": all, "paid": paid}},
		{"order.refunded", map[string]*target{"all": all, "refunded": refunded}},
		{"order.paid", map[string]*target{"all": all, "paid": paid}},
	} {
		var message struct{ ID string }
		must.NoError(t, json.Unmarshal([]byte(u.run("messages", "send", "shop", event.eventType, "--data", `{"order":1}`, "--json")), &message))
		for uid, target := range event.reaches {
			secret := strings.TrimSpace(u.run("endpoints", "secret", "shop", uid))
			target.next().check(t, message.ID, `{"order":1}`, secret)
		}
	}
}

func TestAcceptedSendSurvivesKill(t *testing.T) {
	t.Parallel()
	s := startServer(t, t.TempDir())
	u := newUser(t, s)
	target := startTarget(t, hang, http.StatusOK)
	id := u.sendUntilInFlight(target)

	s.Kill()
	must.NoError(t, s.Start(cmdtest.Context(t)))
	u.checkDelivered(id, target)
	must.NoError(t, s.Stop(cmdtest.Context(t)))
	u.run("check", s.DataDir)
}

func TestPendingSendIsDeliveredFromRestoredBackup(t *testing.T) {
	t.Parallel()
	s := startServer(t, t.TempDir())
	u := newUser(t, s)
	target := startTarget(t, hang, http.StatusOK)
	id := u.sendUntilInFlight(target)

	backup, restored := filepath.Join(t.TempDir(), "backup.tar"), t.TempDir()
	u.run("backup", backup)
	s.Kill()
	u.run("restore", backup, restored)
	u.server = startServer(t, restored)
	u.checkDelivered(id, target)
}

func TestAcceptedSendSurvivesKilledLeader(t *testing.T) {
	t.Parallel()
	c, err := harness.NewCluster(harness.ClusterOptions{
		Program: []string{harnesstest.Program(t)}, Dir: t.TempDir(), AdminToken: adminToken, Flags: []string{"--dev"},
	})
	must.NoError(t, err)
	t.Cleanup(func() {
		c.Kill()
		if t.Failed() {
			t.Log(c.Output(20))
		}
	})
	must.NoError(t, c.Start(cmdtest.Context(t)))
	leader, err := c.Leader(cmdtest.Context(t))
	must.NoError(t, err)
	u := newUser(t, leader)
	target := startTarget(t, hang, http.StatusOK)
	id := u.sendUntilInFlight(target)

	leader.Kill()
	u.server, err = c.Leader(cmdtest.Context(t))
	must.NoError(t, err)
	u.checkDelivered(id, target)
}

// sendUntilInFlight sends to a target that hangs, and returns the id once the attempt is there.
func (u *user) sendUntilInFlight(target *target) string {
	u.t.Helper()
	var receipt client.Receipt
	must.NoError(u.t, json.Unmarshal([]byte(u.run("send", target.URL(), "--data", "in flight", "--sign", "--json")), &receipt))
	target.next().check(u.t, receipt.QueueID, "in flight", u.SigningSecret)
	return receipt.QueueID
}

// checkDelivered checks that the send of sendUntilInFlight arrives again and ends as delivered.
func (u *user) checkDelivered(id string, target *target) {
	u.t.Helper()
	target.next().check(u.t, id, "in flight", u.SigningSecret)
	u.run("deliveries", "get", id, "--wait") // exits with status 0 only if it is delivered
}

// check fails the test unless the request has this id and body, signed with the secret.
func (r request) check(t *testing.T, id, body, secret string) {
	t.Helper()
	if got := r.header.Get("Webhook-Id"); got != id || string(r.body) != body {
		t.Errorf("the target got %s with %q, want %s with %q", got, r.body, id, body)
	}
	if err := webhook.Verify(r.header, r.body, []string{secret}, 0, time.Now()); err != nil {
		t.Errorf("the signature of %s: %v", id, err)
	}
}
