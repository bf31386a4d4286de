package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/test/svixuser"
)

func TestServerOpensDataWithTheIndexOfCommands10(t *testing.T) {
	t.Parallel()
	root := cmdtest.Extract(t, "testdata/index-10/data.tar.gz")
	key, err := os.ReadFile(filepath.Join(root, "api-key"))
	must.NoError(t, err)
	w := startWorld(t, "--data-dir", filepath.Join(root, "data"), "--retention-finished=876000h")
	v1 := svixuser.APIAt(t, strings.TrimPrefix(w.server.URL, "http://"), string(key)).Root()
	for _, name := range []string{"in-state", "in-log"} {
		v1.Read("/v1/deliveries?idempotency_key=" + name).Count(2)
	}

	api, err := client.New(w.server.URL, string(key), client.Options{})
	must.NoError(t, err)
	var out strings.Builder
	_, err = api.Export(cmdtest.Context(t), client.Export{}, &out)
	must.NoError(t, err)
	must.Equal(t, "the exported lines", strings.Count(out.String(), "\n"), 4)
}
