package commands

import (
	"errors"
	"fmt"
	"testing"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/remote"
	"github.com/harepost/harepost/test/expected"
)

// Other tests check exit statuses by their constants, so they would not notice a changed number.
func TestExitStatusesAreAsExpected(t *testing.T) {
	items := expected.Items{}
	for when, status := range map[string]int{
		"done":                                exit.OK,
		"failed, or damage found":             exit.Failed,
		"wrong flags":                         exit.Usage,
		"serve, storage failed":               exit.StorageFailed,
		"--wait, ended undelivered":           exit.Undelivered,
		"--wait, still pending":               exit.StillPending,
		"serve, the cluster refuses the node": exit.Expelled,
		"no response":                         exit.StatusOf(remote.Flags{}.Explain(errors.New("connection refused"))),
	} {
		items.Add(when, fmt.Sprint("status ", status))
	}
	for _, code := range []int{400, 401, 403, 404, 405, 408, 409, 413, 415, 429, 431, 500, 502, 503, 504, 507} {
		status := exit.StatusOf(remote.Flags{}.Explain(&client.Error{Status: code}))
		items.Add(fmt.Sprint("HTTP ", code), fmt.Sprint("status ", status))
	}
	expected.File(t, "exit-statuses.txt", items.String())
}
