package e2e

import (
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"testing"

	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/must"
)

// The folder's README.md describes the data.
func TestServerOpensDataOfRelease0110(t *testing.T) {
	t.Parallel()
	const folder, address = "testdata/release-0.11.0", "127.0.0.1:18811"
	receiver := startFixedReceiver(t, address, http.StatusOK)
	for _, name := range []string{"clean", "killed"} {
		t.Run(name, func(t *testing.T) { // not parallel, because the servers share the receiver
			receiver.reset()
			root := cmdtest.Extract(t, folder+"/data.tar.gz")
			dir := filepath.Join(root, name)
			user{t, nil}.prints("sound", exitOK, "check", dir)
			s := newStoredServer(t, name)
			var reads map[string]map[string]any
			readExpected(t, folder, "key", &s.APIKey)
			readExpected(t, folder, "reads", &reads)
			must.Equal(t, "the stored responses", len(reads), 17)
			s.w = startWorld(t, "--data-dir", dir, "--encryption-key-file", filepath.Join(root, "keys"),
				"--retention-finished", "876000h", "--retention-messages", "876000h")
			must.NoError(t, s.w.server.Ready(cmdtest.Context(t)))
			for path, stored := range reads {
				wantUnchanged(t, path, stored, s.get(path))
			}

			var want []string
			for _, part := range []string{"state", "log"} {
				s.resume("flow:"+part, s.APIKey)
				for _, eventType := range []string{"orders.paid", "order.item.added"} {
					s.call(http.MethodPost, "/api/v1/app/"+part+"/msg", fmt.Sprintf(`{"eventType":%q,"payload":{%[1]q:%q}}`, eventType, part), http.StatusAccepted)
				}
				s.call(http.MethodPost, "/v1/send", fmt.Sprintf(`{"target":"http://%s/","ordering_key":%q,"body":"next-%[2]s"}`, address, part), http.StatusAccepted)
				want = append(want, `{"for": "waiting-`+part+`"}`, `{"order.item.added":"`+part+`"}`, "next-"+part)
			}
			until(t, "nothing is pending", func() (bool, string) {
				pending := s.get("/v1/deliveries?status=pending")["data"].([]any)
				return len(pending) == 0, fmt.Sprint(pending)
			})
			must.Equal(t, "the bodies that have arrived", slices.Sorted(slices.Values(receiver.received())), slices.Sorted(slices.Values(want)))
		})
	}
}
