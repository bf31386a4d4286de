package svix

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/test/svixuser"
)

func TestFollowerExportsAndFindsKeysAlsoAfterAFailover(t *testing.T) {
	t.Parallel()
	c := startCluster(t, harnesstest.Program(t), "--dev")
	leader, followers := c.roles()
	anyone := c.org(followers[0]).Root()
	key := anyone.Admin().Post("/v1/accounts", `{"name":"shop"}`).Is(201).Text("api_key")
	v1, target := anyone.As(key), svixuser.NewReceiver(t, 200).URL
	const batches, size = 5, 500 // several parts of an export, and more than a page of a scan
	for b := range batches {
		var sends []string
		for i := range size {
			sends = append(sends, fmt.Sprintf(`{"target":%q,"idempotency_key":"order-%d"}`, target, b*size+i))
		}
		v1.Post("/v1/send/batch", "[%s]", strings.Join(sends, ",")).Is(202)
	}
	v1.Post("/api/v1/app", `{"name":"Acme","uid":"acme"}`).Is(201)
	v1.Post("/api/v1/app/acme/endpoint", `{"url":%q}`, target).Is(201)
	v1.Post("/api/v1/app/acme/msg", `{"eventType":"order.paid","eventId":"evt-7","payload":{"n":1}}`).Is(202)

	api, err := client.New(followers[0].URL(), key, client.Options{})
	must.NoError(t, err)
	check := func() {
		var out bytes.Buffer
		svixuser.WaitFor(t, "the whole export", func() bool {
			out.Reset()
			_, err := api.Export(cmdtest.Context(t), client.Export{}, &out)
			return err == nil && strings.Count(out.String(), "\n") == batches*size+1
		})
		for _, part := range []string{`"idempotency_key":"order-0"`, `"event_id":"evt-7","event_type":"order.paid"`, `"app_uid":"acme"`, `"http_status":200`} {
			must.Equal(t, "the export has "+part, strings.Contains(out.String(), part), true)
		}
		v1.Read("/v1/deliveries?idempotency_key=order-0").Has(`{"next_cursor":null}`).Only()
	}
	check()
	leader.Kill()
	check()
}
