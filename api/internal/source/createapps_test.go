package source

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/test/must"
)

// A source with create_apps=false creates no application.
func TestSourceThatCreatesNoAppsRefusesAMessageOnTheWrongServer(t *testing.T) {
	s := openShop(t)
	s.knownAppsOnly = true
	s.insert("acme", message+`,"application":{"name":"Acme","uid":"acme"}}`)
	s.insert("other", message+`,"application":{"name":"Other","uid":"other"}}`)
	s.drain()
	must.Equal(t, "accepted", s.Status().Accepted, 1)
	if got := s.table.refusals; len(got) != 1 || !strings.Contains(got[0], "not found") || !strings.Contains(got[0], "create_apps=false") {
		t.Errorf("the refusals are %q", got)
	}
	if _, err := s.env.Engine.Catalog().App(t.Context(), s.account, "other"); !errors.Is(err, fanout.ErrNotFound) {
		t.Errorf("the application: %v", err)
	}
}

func TestCreateAppsIsTrueOrFalseForBothKinds(t *testing.T) {
	for _, url := range []string{"postgres://u@h/db?account=a", "nats://h?account=a&stream=S"} {
		for parameter, want := range map[string]string{
			"": "false <nil>", "&create_apps=true": "false <nil>", "&create_apps=false": "true <nil>",
			"&create_apps=no": "must be true or false", "&create_apps=": "must be true or false", "&create_app=false": `did you mean "create_apps"`,
		} {
			c, err := parseConfig(url + parameter)
			if got := fmt.Sprint(c.knownAppsOnly, err); !strings.Contains(got, want) {
				t.Errorf("%s: %s, want %s", url+parameter, got, want)
			}
		}
	}
}
