package e2e

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/test/svixuser"
)

// commands9 has the fields of the files expected.json.
type commands9 struct {
	APIKey        string `json:"api_key"`
	Replayed, Job string
}

func openCommands9(t *testing.T, archive string) (org svixuser.Resource, stored commands9) {
	t.Parallel()
	root := cmdtest.Extract(t, "testdata/commands-9/"+archive)
	text, err := os.ReadFile(filepath.Join(root, "expected.json"))
	must.NoError(t, err)
	must.NoError(t, json.Unmarshal(text, &stored))
	w := startWorld(t, "--data-dir", filepath.Join(root, "data"), "--retention-messages", "876000h")
	return svixuser.APIAt(t, strings.TrimPrefix(w.server.URL, "http://"), stored.APIKey), stored
}

func TestServerOpensJobsAndWildcardsOfCommands9(t *testing.T) {
	org, stored := openCommands9(t, "jobs.tar.gz")
	job := "/v1/jobs/" + stored.Job
	svixuser.WaitFor(t, "the job to end", func() bool { return org.Root().Read(job).Text("status") == "done" })
	org.Root().Read(job).Has(`{"done":3}`).Field("filter").Has(`{"payload":"XXX"}`)
	org.Root().Read("/v1/deliveries?status=pending&destination=flow:held").Count(1)

	app := org.Child("/app", "acme")
	app.Read("/endpoint/erp").Has(`{"filterTypes":["order.*"]}`)
	app.Read("/attempt/msg/skipped?with_content=true").Mentions("skipped in its endpoint's order")
	app.Read("/msg/missed/endpoint").Count(1)
	app.Send("order.item.added").Read("/endpoint").Count(1)
	app.Send("orders.paid").Read("/endpoint").Count(0)
}

func TestServerOpensDataWithCommands9(t *testing.T) {
	org, stored := openCommands9(t, "data.tar.gz")
	org.Root().Read("/v1/default-policy").Has(`{"base_delay_ms":2000,"max_attempts":25,"attempts_source":"server"}`)
	org.Root().Read("/v1/deliveries/" + stored.Replayed).Has(`{"status":"rejected"}`)
	receiver := svixuser.NewReceiver(t, 200)
	org.Root().Post("/v1/send", `{"target":%q,"ordering_key":"order-1"}`, receiver.URL).Is(202)
	receiver.Await(1)

	app := org.Child("/app", "acme")
	shown := app.As(app.CustomerToken()).Read("/attempt/msg/first").Only().Has(`{"responseStatusCode":200}`)
	shown.Require(!strings.Contains(shown.Body, "of-the-company"), "the customer reads the variable")
}
