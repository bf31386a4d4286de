package e2e

import (
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/must"
)

// runScript runs a shell script in which $H is the program. It returns the output and the sends of the script.
func runScript(t *testing.T, stdin *os.File, script string) (output string, sends []string) {
	t.Helper()
	receipt := `202 {"queue_id":"hr_1","status":"queued"}`
	api, env := cmdtest.CannedAPI(t, map[string][]string{"POST /v1/send": slices.Repeat([]string{receipt}, 3)})
	cmd := exec.CommandContext(cmdtest.Context(t), "sh", "-c", script+"\necho status $?")
	cmd.Dir, cmd.Env = t.TempDir(), slices.Concat(harness.Environment(), env, []string{"H=" + harnesstest.Program(t), "T=https://a.example"})
	if stdin != nil {
		cmd.Stdin = stdin
	}
	text, _ := cmd.CombinedOutput() // the output has the status, unless the script ends with exec
	return string(text), slices.DeleteFunc(api.TakeRequests(), func(r string) bool { return !strings.HasPrefix(r, "POST ") })
}

func TestBodyOnTheStandardInputIsRefusedAndScriptsKeepWorking(t *testing.T) {
	t.Parallel()
	for script, want := range map[string]int{
		`echo body > f; "$H" send $T < f`:                 0,
		`echo body | "$H" send $T`:                        0,
		`echo body | "$H" schedules create @daily $T`:     0,
		`echo body | "$H" send $T --data ''`:              1,
		`echo body | "$H" send $T --data -`:               1,
		`"$H" send $T < /dev/null`:                        1,
		`"$H" send $T <&-`:                                1,
		`: > f; "$H" send $T < f`:                         1,
		`: | "$H" send $T`:                                1,
		`mkfifo f; "$H" send $T <> f`:                     1, // it stays open and empty
		`seq 3 | while read n; do "$H" send $T/$n; done`:  3,
		`seq 3 >f; while read n; do "$H" send $T; done<f`: 3,
		`printf '"$H" send $T\n"$H" send $T\n' | sh`:      2,
	} {
		output, sends := runScript(t, nil, script)
		isRefused := strings.HasSuffix(output, "status 2\n") && strings.Contains(output, "--data ''")
		if len(sends) != want || isRefused != (want == 0) {
			t.Errorf("%s: %d sends, want %d\n%s", script, len(sends), want, output)
		}
	}
}

// Node.js gives a child process a socket as its input.
func TestBodyInASocketIsRefused(t *testing.T) {
	t.Parallel()
	for body, want := range map[string]int{"body": 0, "": 1} {
		pair, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
		must.NoError(t, err)
		ours, theirs := os.NewFile(uintptr(pair[0]), "ours"), os.NewFile(uintptr(pair[1]), "theirs")
		defer ours.Close()
		defer theirs.Close()
		_, err = ours.WriteString(body)
		must.NoError(t, err)
		if output, sends := runScript(t, theirs, `exec "$H" send $T`); len(sends) != want {
			t.Errorf("%q: %d sends, want %d\n%s", body, len(sends), want, output)
		}
	}
}

func TestLocalTimeIsReadAsAskedOrRefused(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ zone, time, want string }{
		{"JST-9", "2027-03-01 10:00", `TZ is "JST-9"`},
		{"Asia/Tokio", "2027-03-01", `TZ is "Asia/Tokio"`},
		{"/absent", "2027-03-01 10:00", `TZ is "/absent"`},
		{"JST-9", "2027-03-01 10:00+09:00", "2027-03-01T10:00:00+09:00"},
		{"JST-9", "90m", `"not_before"`},
		{"Asia/Tokyo", "2027-03-01 10:00", "2027-03-01T10:00:00+09:00"},
		{"", "2027-03-01 10:00", "2027-03-01T10:00:00Z"},
		{"UTC0", "2027-03-01 10:00", "2027-03-01T10:00:00Z"},
		{"Etc/UTC", "2027-03-01 10:00", "2027-03-01T10:00:00Z"},

		// Hours that the clocks skip, and their neighbours.
		{"America/New_York", "2025-03-09 02:30", "2025-03-09T03:30:00-04:00"},
		{"America/New_York", "2025-03-09 01:59", "2025-03-09T01:59:00-05:00"},
		{"America/New_York", "2025-03-09 03:00", "2025-03-09T03:00:00-04:00"},
		{"America/New_York", "2025-11-02 01:30", "2025-11-02T01:30:00-04:00"},
		{"America/Santiago", "2025-09-07", "2025-09-07T01:00:00-03:00"},
		{"Europe/Berlin", "2025-03-30 02:30", "2025-03-30T03:30:00+02:00"},
	} {
		output, sends := runScript(t, nil, "TZ="+c.zone+` "$H" send $T --not-before '`+c.time+"'")
		isRefused := len(sends) == 0 && strings.HasSuffix(output, "status 2\n")
		if !strings.Contains(output+strings.Join(sends, ""), c.want) || isRefused != strings.HasPrefix(c.want, "TZ") {
			t.Errorf("%s in %s: want %s\n%s%s", c.time, c.zone, c.want, output, sends)
		}
	}
}
