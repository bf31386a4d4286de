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

func TestServerOpensDataWithCommands10(t *testing.T) {
	t.Parallel()
	root := cmdtest.Extract(t, "testdata/commands-10/data.tar.gz")
	var stored struct {
		APIKey          string `json:"api_key"`
		Redirected, Run string
	}
	text, err := os.ReadFile(filepath.Join(root, "expected.json"))
	must.NoError(t, err)
	must.NoError(t, json.Unmarshal(text, &stored))
	w := startWorld(t, "--data-dir", filepath.Join(root, "data"))
	v1 := svixuser.APIAt(t, strings.TrimPrefix(w.server.URL, "http://"), stored.APIKey).Root()

	const byDefault = `{"attempts_source":"server"}`
	v1.Read("/v1/default-policy").Has(`{"source":"account","attempts_source":"server","timeout_source":"server","max_delay_ms":7200000}`)
	redirected := v1.Read("/v1/deliveries/" + stored.Redirected).Has(byDefault)
	redirected.Field("attempts_left").Has(`{"min":3,"max":15}`)
	redirected.Field("failure_callback").Has(byDefault)
	v1.Read("/v1/schedules/leap-day").Field("send").Field("delivery").Has(byDefault)
	v1.Read("/v1/deliveries/" + stored.Run).Has(`{"attempts_source":"server","next_run_at":"2028-02-29T00:00:00Z"}`)
}

func TestServerOpensDataWithCountsAndCanceledMessages(t *testing.T) {
	t.Parallel()
	root := cmdtest.Extract(t, "testdata/counts-10/data.tar.gz")
	var stored struct {
		APIKey  string `json:"api_key"`
		AsOf    string `json:"as_of"`
		Dropped string
	}
	text, err := os.ReadFile(filepath.Join(root, "expected.json"))
	must.NoError(t, err)
	must.NoError(t, json.Unmarshal(text, &stored))
	w := startWorld(t, "--data-dir", filepath.Join(root, "data"), "--retention-messages", "876000h")
	org := svixuser.APIAt(t, strings.TrimPrefix(w.server.URL, "http://"), stored.APIKey)
	v1 := org.Root()

	id := v1.Post("/v1/deliveries/cancel", `{"filter":{"target_contains":"/a/"},"as_of":%q}`, stored.AsOf).Is(202).Has(`{"matched":2}`).Text("job_id")
	svixuser.WaitFor(t, "the job", func() bool { return v1.Read("/v1/jobs/"+id).Text("status") == "done" })
	v1.Read("/v1/jobs/" + id).Has(`{"done":1,"skipped":1}`)
	org.Read("/app/shop/msg/" + stored.Dropped + "?with_status=true").Field("delivery").Has(`{"status":"canceled"}`)
}
