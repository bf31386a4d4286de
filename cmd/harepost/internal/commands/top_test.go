package commands

import (
	"regexp"
	"strings"
	"testing"

	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/test/cmdtest"
)

const topAnswer = `200 {"data":[{"destination":"https://your-app.com:443","kind":"host","pending":1234,"in_flight":2,"limit":4,"paused":false,"breaker":"open"}],"next_cursor":null}`

// Without a terminal each refresh prints a table. --once prints only one.
func TestTopOnce(t *testing.T) {
	_, env := cmdtest.CannedAPI(t, map[string][]string{"GET /v1/destinations?limit=20&sort=pending": {topAnswer}})
	for _, v := range env {
		name, value, _ := strings.Cut(v, "=")
		t.Setenv(name, value)
	}
	status, stdout, stderr := runHere(t, "top", "--once")
	want := regexp.MustCompile(`^\d\d:\d\d:\d\d  http://127\.0\.0\.1:\d+  1 destination: 1,234 pending, 2 in flight

PENDING  OLDEST  IN FLIGHT  STATE         OK  P50  P99  DESTINATION
1,234    -       2 of 4     breaker open  -   -    -    https://your-app.com:443
$`)
	if status != exit.OK || stderr != "" || !want.MatchString(stdout) {
		t.Errorf("status %d, %s\n%s", status, stderr, stdout)
	}
}
