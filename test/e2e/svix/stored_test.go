package svix

import (
	"encoding/json"
	"path/filepath"
	"testing"

	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/test/svixuser"
)

func TestDataOfFirstReleaseAcceptsApplications(t *testing.T) {
	t.Parallel()
	const format1 = "../testdata/format-1/"
	var expected map[string]json.RawMessage
	must.NoError(t, json.NewDecoder(cmdtest.Gunzip(t, format1+"expected.json.gz")).Decode(&expected))
	for _, name := range []string{"clean", "killed", "encrypted"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			old := svixuser.Response{T: t}
			must.NoError(t, json.Unmarshal(expected[name], &old.Object))
			account, dir := old.Objects("accounts")[0], cmdtest.Extract(t, format1+name+".tar.gz")
			flags := []string{svixuser.SampleRetries, "--max-data-bytes=0", "--retention-finished=876000h", "--retention-dead=876000h"}
			if name == "encrypted" {
				flags = append(flags, "--encryption-key-file", filepath.Join(dir, "encryption-keys"))
			}
			s := startProcess(t, filepath.Join(dir, name), flags...)
			org := svixuser.APIAt(t, s.Address, account.Text("api_key"))
			org.Read("/app").Lists()
			ep := org.NewApp().NewEndpoint("https://hooks.shop.example.test/") // a domain that the account has verified
			secret, data := ep.Secret(), svixuser.WriteSample(svixuser.DefaultOrg(t, s.Address), "shop")
			must.NoError(t, s.Stop(cmdtest.Context(t)))
			run(t, "check", s.DataDir)
			must.NoError(t, s.Start(cmdtest.Context(t)))
			data.Check(t, s.Address)
			must.Equal(t, "secret", ep.Secret(), secret)
			for _, d := range account.Objects("deliveries") {
				org.Root().Read("/v1/deliveries/" + d.Text("id"))
			}
		})
	}
}
