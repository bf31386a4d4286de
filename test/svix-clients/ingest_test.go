package svixclients

import (
	"net/http"
	"strings"
	"testing"

	svix "github.com/svix/svix-webhooks/go"
	"github.com/svix/svix-webhooks/go/models"
	"github.com/svix/svix-webhooks/go/utils"
)

func TestGoLibraryManagesIngest(t *testing.T) {
	withEachToken(t, func(t *testing.T, l login) {
		l.token += "|env_production" // as Svix's Terraform provider sends it
		c := startTour(t, l)
		c.sources(l)
		c.sourceEndpoints()
	})
}

func (c *tour) sources(l login) {
	api := c.Ingest.Source
	types := map[string]string{"paddle": "generic-webhook"} // by uid
	l.call(c.t, "POST", "/api/v1/inbox", `{"uid":"paddle","provider":"paddle"}`)
	for _, in := range []models.IngestSourceIn{
		{Type: "generic-webhook"},
		{Type: "stripe", Config: models.StripeConfig{Secret: "whsec_1"}},
		{Type: "github", Config: models.GithubConfig{}},
		{Type: "meta", Config: models.MetaConfig{Secret: "s", VerifyToken: "v"}},
		{Type: "clerk", Config: models.SvixConfig{Secret: "whsec_YSBrZXkgdGhhdCBoYXMgMjQgYnl0ZXMu"}},
	} {
		in.Name, in.Uid = "Source", new(string(in.Type))
		created := must(api.Create(c.ctx, in, nil))
		c.equal(must(api.Get(c.ctx, created.Id)), created)
		types[*in.Uid] = string(in.Type)
	}

	first := must(api.List(c.ctx, &svix.IngestSourceListOptions{Limit: new(uint64(4))}))
	last := must(api.List(c.ctx, &svix.IngestSourceListOptions{Iterator: first.Iterator}))
	listed := map[string]string{}
	for _, source := range append(first.Data, last.Data...) {
		listed[*source.Uid] = string(source.Type)
	}
	c.equal([]any{listed, len(last.Data), first.Done, last.Done}, []any{types, 2, false, true})

	in := models.IngestSourceIn{Name: "Shop", Uid: new(app), Type: "generic-webhook"}
	id := must(api.Update(c.ctx, app, in)).Id
	in.Name = "Store"
	updated := must(api.Update(c.ctx, app, in))
	c.equal([]string{updated.Id, updated.Name}, []string{id, "Store"})
	check(api.Delete(c.ctx, "stripe"))
	c.equal(status(api.Get(c.ctx, "stripe")), 404)
}

func (c *tour) sourceEndpoints() {
	api := c.Ingest.Endpoint
	id := must(api.Create(c.ctx, app, models.IngestEndpointIn{Url: c.receiver + "/old"}, nil)).Id
	updated := must(api.Update(c.ctx, app, id, models.IngestEndpointUpdate{Url: c.receiver, Uid: new(endpoint)}))
	c.equal(must(api.Get(c.ctx, app, endpoint)), updated)
	c.equal(must(api.List(c.ctx, app, nil)).Data[0].Url, c.receiver)

	old := must(api.GetSecret(c.ctx, app, endpoint)).Key
	check(api.RotateSecret(c.ctx, app, endpoint, models.IngestEndpointSecretIn{}, nil))
	c.secrets = []string{old, must(api.GetSecret(c.ctx, app, endpoint)).Key}
	c.equal(c.secrets[1] != old, true)
	check(api.UpdateHeaders(c.ctx, app, endpoint, models.IngestEndpointHeadersIn{Headers: map[string]string{"Authorization": "Bearer erp"}}))
	c.equal(must(api.GetHeaders(c.ctx, app, endpoint)).Sensitive, []string{"Authorization"})
	const code = "function handler(w) { w.payload = { text: w.payload.order }; return w; }"
	check(api.SetTransformation(c.ctx, app, endpoint, models.IngestEndpointTransformationPatch{Code: utils.NewNullable(code), Enabled: new(true)}))
	c.equal(*must(api.GetTransformation(c.ctx, app, endpoint)), models.IngestEndpointTransformationOut{Code: new(code), Enabled: new(true)})

	ingestURL := must(c.Ingest.Source.RotateToken(c.ctx, app, nil)).IngestUrl
	check(must(http.Post(ingestURL, "application/json", strings.NewReader(`{"order":7}`))).Body.Close())
	customer := c.connect(must(c.Ingest.Dashboard(c.ctx, app, models.IngestSourceConsumerPortalAccessIn{}, nil)).Token)
	c.equal(c.receive(must(customer.Message.List(c.ctx, app, nil)).Data[0].Id), `{"text":7}`)

	check(api.Delete(c.ctx, app, endpoint))
	c.equal(status(api.Get(c.ctx, app, endpoint)), 404)
}
