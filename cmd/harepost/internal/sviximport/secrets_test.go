package sviximport

import (
	"fmt"
	"strings"
	"testing"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/svixapi"
	"github.com/harepost/harepost/engine/fanout"
)

const testEndpoint = "ep_371bd409BBnY7ILwr4csxLstxKj"

func TestParseSecretsRejectsMistakesWithoutQuotingValues(t *testing.T) {
	for text, want := range map[string]string{
		`{"erp":{}}`:                         "not an endpoint id",
		`{"ID":{"Authorization":"hunter2"}}`: "the format is",
		`{"ID":"hunter2"}`:                   "the format is",
		`{"ID":{"secret":"whpk_hunter2"}}`:   "private key",
	} {
		_, err := ParseSecrets([]byte(strings.Replace(text, "ID", testEndpoint, 1)))
		if got := fmt.Sprint(err); !strings.Contains(got, want) || strings.Contains(got, "hunter2") {
			t.Errorf("%s: got %v, want %q", text, err, want)
		}
	}
}

// No file makes a hidden header disappear without a value, or replaces a key with another.
func FuzzSecrets(f *testing.F) {
	f.Add(`{"` + testEndpoint + `":{"headers":{"authorization":"x"}}}`)
	f.Add(`{"` + testEndpoint + `":{"headers":{"Authorization":null},"secret":"` + fanout.NewSecret(true) + `"}}`)
	public := fanout.PublicSecret(fanout.NewSecret(true))
	f.Fuzz(func(t *testing.T, text string) {
		secrets, err := ParseSecrets([]byte(text))
		if err != nil {
			return
		}
		e := secrets.fill(endpoint{Endpoint: svixapi.Endpoint{Endpoint: client.Endpoint{ID: testEndpoint}}, Secret: public, hiddenHeaders: []string{"Authorization"}})
		if e.Secret != public || (len(e.hiddenHeaders) == 0) == (e.Headers["Authorization"] == "") {
			t.Errorf("got %+v", e)
		}
	})
}
