package e2e

import (
	"strings"
	"testing"

	"github.com/harepost/harepost/test/must"
)

// The commands that a revocation prints list and end the key's work, and no other.
func TestWorkOfARevokedKeyIsListedAndCanceled(t *testing.T) {
	t.Parallel()
	s := startServer(t, "--dev")
	owner := newUser(t, s.URL, s.devKey())
	created := strings.Fields(owner.run(exitOK, "keys", "create", "--name", "leaked").Stdout)
	id, leaked := created[0], newUser(t, s.URL, created[1])
	const target = "http://127.0.0.1:9999/" // nothing is sent within the hour, and no test server gets this port
	work := func(u user, name string) (sends []string) {
		u.run(exitOK, "schedules", "create", "--id", name, "--paused", "--delay", "1h", "@yearly", target)
		return []string{
			u.sent(exitOK, target, "--delay", "1h"), u.sent(exitOK, target, "--delay", "1h", "--queue", name),
			strings.Fields(owner.run(exitOK, "schedules", "run", name).Stdout)[0],
		}
	}
	kept, canceled := work(owner, "ours"), work(leaked, "theirs")
	owner.prints("key "+id, exitOK, "deliveries", "get", canceled[0])
	owner.prints(id, exitOK, "schedules", "get", "theirs")
	owner.prints("theirs|"+id, exitOK, "queues", "list", "--key-id", "leaked")

	advice := owner.prints(id+" is revoked|1 schedule:|3 pending deliveries:|1 queue,", exitOK, "keys", "revoke", "leaked").Stderr
	listed := ""
	for line := range strings.Lines(advice) {
		command, isCommand := strings.CutPrefix(line, "  harepost ")
		switch args := strings.Fields(command); {
		case !isCommand:
		case args[1] == "list":
			listed += owner.run(exitOK, args...).Stdout
		case args[1] == "cancel":
			owner.prints("matched 3, done 3", exitOK, append(args, "--yes")...)
		default:
			owner.run(exitOK, args...)
		}
	}
	must.Equal(t, "lines with the key's schedule or queue, and with others", [2]int{strings.Count(listed, "\ntheirs "), strings.Count(listed, "\nours ")}, [2]int{2, 0})
	for i := range kept {
		must.Equal(t, "listed: the key's delivery, and another", [2]bool{strings.Contains(listed, canceled[i]), strings.Contains(listed, kept[i])}, [2]bool{true, false})
		owner.prints("canceled", exitOK, "deliveries", "get", canceled[i])
		owner.prints("queued", exitOK, "deliveries", "get", kept[i])
	}
	for _, command := range []string{"schedules", "queues"} {
		owner.run(exitNotFound, command, "get", "theirs")
		owner.run(exitOK, command, "get", "ours")
	}
}
