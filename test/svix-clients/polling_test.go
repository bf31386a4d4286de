package svixclients

import (
	"net/http"
	"strings"
	"testing"
	"time"

	svix "github.com/svix/svix-webhooks/go"
	"github.com/svix/svix-webhooks/go/internalapi"
	"github.com/svix/svix-webhooks/go/models"
)

func TestGoLibraryPolls(t *testing.T) {
	withEachToken(t, func(t *testing.T, l login) {
		c := startTour(t, l)
		must(c.Application.Create(c.ctx, models.ApplicationIn{Name: "Shop", Uid: new(app)}, nil))
		tokens := l.createPoller(t, app)
		var sent []string
		for range 3 {
			sent = append(sent, must(c.Message.Create(c.ctx, app, models.MessageIn{EventType: eventType, Payload: map[string]any{"order": "größe"}}, nil)).Id)
		}
		c.pollWithIterators(c.connect(tokens["token"].(string)).Message.Poller, sent)
		c.pollWithLeases(must(svix.NewAutoConfigConsumer(tokens["autoConfigToken"].(string), models.SinkInCommon{})), sent)
	})
}

// The library reads a payload into a map, so any other body would fail its whole page.
func TestGoLibraryPollsBodiesThatAreNoObjects(t *testing.T) {
	withEachToken(t, func(t *testing.T, l login) {
		c := startTour(t, l)
		source := must(c.Ingest.Source.Create(c.ctx, models.IngestSourceIn{Name: "Shop", Uid: new(app), Type: "generic-webhook"}, nil))
		consumer := must(svix.NewAutoConfigConsumer(l.createPoller(t, app)["autoConfigToken"].(string), models.SinkInCommon{}))
		bodies := [][2]string{{"application/json", "[1]"}, {"application/x-www-form-urlencoded", "a=1"}, {"text/xml", "<a/>"}, {"text/plain", ""}}
		for _, b := range bodies {
			check(must(http.Post(*source.IngestUrl, b[0], strings.NewReader(b[1]))).Body.Close())
		}
		c.equal(len(must(c.Message.Poller.Poll(c.ctx, app, endpoint, nil)).Data), len(bodies))
		c.equal(len(must(consumer.Receive(c.ctx, "new", nil)).Data), len(bodies))
	})
}

// createPoller creates a polling endpoint and returns its tokens. The library has no methods for that.
func (l login) createPoller(t *testing.T, app string) map[string]any {
	l.call(t, "POST", "/api/v1/app/"+app+"/destination", `{"type":"pollingEndpoint","uid":"`+endpoint+`"}`)
	return l.call(t, "GET", "/api/v1/auth/app/"+app+"/poller/"+endpoint+"/token", "")
}

func (c *tour) pollWithIterators(api *svix.MessagePoller, sent []string) {
	ids := func(page *models.PollingEndpointOut, err error) (ids []string) {
		for _, m := range must(page, err).Data {
			ids = append(ids, m.Id)
		}
		return ids
	}
	page := must(api.Poll(c.ctx, app, endpoint, &svix.MessagePollerPollOptions{Limit: new(uint64(2))}))
	c.equal([]any{ids(page, nil), page.Done, page.Data[0].Payload["order"]}, []any{sent[:2], false, "größe"})
	c.equal(ids(api.Poll(c.ctx, app, endpoint, &svix.MessagePollerPollOptions{Iterator: &page.Iterator})), sent[2:])
	earlier := time.Now().Add(-time.Hour).In(time.FixedZone("", 3600))
	c.equal(ids(api.Poll(c.ctx, app, endpoint, &svix.MessagePollerPollOptions{After: &earlier, EventType: new(eventType)})), sent)

	page = must(api.ConsumerPoll(c.ctx, app, endpoint, "old", &svix.MessagePollerConsumerPollOptions{Limit: new(uint64(2))}))
	c.equal(ids(api.ConsumerPoll(c.ctx, app, endpoint, "old", &svix.MessagePollerConsumerPollOptions{Iterator: &page.Iterator})), sent[2:])
	c.equal(ids(api.ConsumerPoll(c.ctx, app, endpoint, "old", nil)), sent[2:])
	must(api.ConsumerSeek(c.ctx, app, endpoint, "old", models.PollingEndpointConsumerSeekIn{After: earlier}, nil))
	c.equal(ids(api.ConsumerPoll(c.ctx, app, endpoint, "old", nil)), sent)
}

func (c *tour) pollWithLeases(consumer *svix.AutoConfigConsumer, sent []string) {
	c.equal(status(consumer.Subscribe(c.ctx)), 404)
	page := must(consumer.Receive(c.ctx, "new", &internalapi.MessagePollerv2ConsumerPollOptions{
		Limit: new(uint64(2)), LeaseDurationMs: new(uint64(600_000)), StartingPosition: new(models.StartingPosition("earliest")),
	}))
	c.equal([]any{len(page.Data), page.Data[0].Id, page.Done}, []any{2, sent[0], false})
	c.equal(len(must(consumer.Receive(c.ctx, "new", nil)).Data), 0)
	check(consumer.Commit(c.ctx, "new", page.Data[1].Offset, nil))
	page = must(consumer.Receive(c.ctx, "new", nil))
	c.equal([]any{len(page.Data), page.Data[0].Id, page.Done}, []any{1, sent[2], true})
}
