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

func TestServerOpensDataWithCommands9(t *testing.T) {
	t.Parallel()
	root := cmdtest.Extract(t, "testdata/commands-9/data.tar.gz")
	var stored struct {
		APIKey   string `json:"api_key"`
		Replayed string
	}
	text, err := os.ReadFile(filepath.Join(root, "expected.json"))
	must.NoError(t, err)
	must.NoError(t, json.Unmarshal(text, &stored))
	w := startWorld(t, "--data-dir", filepath.Join(root, "data"), "--retention-messages", "876000h")
	org := svixuser.APIAt(t, strings.TrimPrefix(w.server.URL, "http://"), stored.APIKey)

	org.Root().Read("/v1/default-policy").Has(`{"base_delay_ms":2000,"max_attempts":25,"attempts_source":"server"}`)
	org.Root().Read("/v1/deliveries/" + stored.Replayed).Has(`{"status":"rejected"}`)
	receiver := svixuser.NewReceiver(t, 200)
	org.Root().Post("/v1/send", `{"target":%q,"ordering_key":"order-1"}`, receiver.URL).Is(202)
	receiver.Await(1)

	app := org.Child("/app", "acme")
	shown := app.As(app.CustomerToken()).Read("/attempt/msg/first").Only().Has(`{"responseStatusCode":200}`)
	shown.Require(!strings.Contains(shown.Body, "of-the-company"), "the customer reads the variable")
}
