package view

import (
	"strings"
	"testing"

	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/engine"
)

func TestAddressesOfAScriptsHostAreShownOnlyToItsReaders(t *testing.T) {
	a := engine.Attempt{Error: "timeout: no connection", RemoteIP: "192.0.2.2", Tried: []string{"192.0.2.1", "192.0.2.2"}, Confidential: true}
	for _, readsScripts := range []bool{false, true} {
		v := ShowAttempt(&web.Caller{}, readsScripts, &a, "")
		if strings.Contains(*v.Error, "192.0.2.") != readsScripts || (v.RemoteIP != nil) != readsScripts {
			t.Errorf("reads scripts %t: %s", readsScripts, *v.Error)
		}
	}
}
