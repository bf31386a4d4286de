package docs_test

import (
	"os"
	"strings"
	"testing"

	"github.com/harepost/harepost/engine"
)

// monitor.md must show the correct id of the operator's account.
func TestOperatorAccount(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile(manual + "monitor.md")
	if err != nil {
		t.Fatal(err)
	}
	if id := "`" + engine.OperatorAccount.String() + "`"; !strings.Contains(string(text), id) {
		t.Errorf("monitor.md does not name the operator's account, %s", id)
	}
}
