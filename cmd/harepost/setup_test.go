package main

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/must"
)

const (
	firstSecret  = "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw"
	secondSecret = "whsec_C2FVsBQIhrscChlQIMV+b5sSYspob7oD"
	asAsked      = "already exists as asked"
)

func TestSetUpScriptMakesNoTwinWhenItIsRepeated(t *testing.T) {
	s := openShop(t)
	s.run("accounts set live --trusted", exit.OK)
	script := []string{
		"event-types create order.sent --description Sent",
		"apps create Globex --uid globex",
		"endpoints create globex " + s.targetURL + " --uid erp --event-type order.sent",
		"inboxes create stripe --provider stripe --forward-to " + s.targetURL,
		"inboxes update stripe --secret " + firstSecret,
		"schedules create '0 2 1 1 *' " + s.targetURL + " --id yearly",
		"queues create mail",
		"domains add shop.example",
		"credentials set erp --token-url " + s.targetURL + " --client-id shop --origin " + strings.TrimSuffix(s.targetURL, "/hook"),
		"policy set --max-attempts 9",
		"destinations set flow:mail --rate 5",
	}
	t.Setenv("HAREPOST_CREDENTIALS_SET_CLIENT_SECRET", "hush")
	lists := []string{"accounts list", "event-types list", "apps list", "endpoints list globex", "inboxes list", "endpoints list stripe", "schedules list", "queues list", "domains list", "credentials list"}
	runScript := func() (rows []int) {
		for _, line := range script {
			s.run(line, exit.OK)
		}
		s.run("accounts create live", exit.Conflict)
		for _, line := range lists {
			rows = append(rows, strings.Count(s.run(line, exit.OK), "\n"))
		}
		return rows
	}
	must.Equal(t, "the lengths of the lists", runScript(), runScript())
}

func TestRepeatedCreateSucceedsOnlyIfTheObjectIsAsAsked(t *testing.T) {
	s := openShop(t)
	s.run("accounts set live --trusted", exit.OK)
	s.run("event-types create order.sent", exit.OK)
	file := func(text string) string {
		name := filepath.Join(t.TempDir(), "file")
		cmdtest.WriteFile(t, name, []byte(text))
		return name
	}
	// f creates an object and repeats that. Each change replaces a text of the command, and has the expected difference.
	f := func(line string, changes ...[3]string) {
		t.Helper()
		id := s.id(line)
		stored := s.run(line+" --json", exit.OK, asAsked, `"`+id+`"`)
		for _, c := range changes {
			changed := strings.Replace(line, c[0], c[1], 1)
			if c[2] == "" {
				s.run(changed, exit.OK, asAsked, id)
			} else {
				s.run(changed, exit.Conflict, c[2])
			}
		}
		must.Equal(t, "the object after "+line, s.run(line+" --json", exit.OK), stored)
	}
	type change = [3]string
	f(`event-types create paid --description Paid --schema '{"type":"object","title":"a"}' --feature-flag b,a --group Orders --no-deprecated`,
		change{"Paid", "Late", `--description is "Paid", not "Late"`}, change{"object", "array", "--schema"}, change{"b,a", "a", "--feature-flag"},
		change{"Orders", "''", "--group"}, change{"--no-deprecated", "--deprecated", "--deprecated"},
		change{"--description Paid", "", ""}, change{`"type":"object","title":"a"`, `"title": "a", "type": "object"`, ""})
	f(`apps create Globex --uid globex --rate 5 --metadata '{"a":"b"}'`,
		change{"Globex", "Initech", `the name is "Globex", not "Initech"`}, change{"5", "0", "--rate is 5"}, change{`"b"`, `"c"`, "--metadata"})
	f(`apps create Empty --uid empty --rate 0 --metadata {}`)

	url := strings.Replace(s.targetURL, "http://", "http://me:hush@", 1)
	f("endpoints create Globex "+url+" --uid erp --event-type order.sent,order.paid --channel eu --trust-target -H X-Team:ops -H Authorization:hush --secret "+firstSecret,
		change{"/hook", "/other", "the URL differs"}, change{"me:hush", "me:other", "the URL differs"},
		change{"order.sent,", "", "--event-type"}, change{"eu", "us", "--channel"}, change{"--uid", "--disabled --uid", "--disabled"},
		change{":ops", ":dev", "the header X-Team differs"}, change{"X-Team", "X-Other", "X-Other"}, change{"Authorization:hush", "Authorization:other", "Authorization"},
		change{firstSecret, secondSecret, "the secret"},
		change{"http:", "HTTP:", ""}, change{"X-Team", "x-team", ""}, change{"--secret " + firstSecret, "", ""})
	f("endpoints create globex --polling --uid poll", change{"--polling", s.targetURL, "the URL differs"})
	f("endpoints create globex "+s.targetURL+" --uid plain", change{"--uid", "--trust-target --uid", "--trust-target"}, change{s.targetURL, "--polling", "the URL differs"})

	f("inboxes create stripe --provider stripe --secret "+firstSecret+" --forward-to "+s.targetURL,
		change{"provider stripe", "provider github", "--provider"}, change{firstSecret, secondSecret, "the secret"}, change{"/hook", "/other", "--forward-to"},
		change{"create stripe", "create globex", "already in use"}, change{"provider stripe", "provider Stripe", ""}, change{"--secret " + firstSecret, "", ""})
	token, rules := file("a-token"), file(`{"check":"hmac","header":"X-Signature"}`)
	f("inboxes create meta --provider meta --verify-token-file "+token, change{token, file("another"), "the verify token"})
	f("inboxes create own --rules "+rules, change{rules, file(`{"check":"hmac","header":"X-Other"}`), "--rules"})
	s.run("apps create stripe --uid stripe", exit.Conflict, "an inbox")

	for _, line := range []string{"endpoints create globex " + strings.Replace(url, "hush", "hush2", 1) + " --uid erp -H Authorization:hush2", "inboxes create stripe --provider stripe --secret hush2"} {
		if _, _, stderr := runHere(t, strings.Fields(line)...); strings.Contains(stderr, "hush") {
			t.Errorf("%s shows a secret: %s", line, stderr)
		}
	}
}

func TestAccountNeedsAFreeNameButAKeyDoesNot(t *testing.T) {
	s := openShop(t)
	s.run("accounts create other", exit.OK)
	s.run("accounts create live", exit.Conflict, s.account, "key is shown only once", "harepost keys create")
	s.run("accounts set other --name live", exit.Conflict, s.account)
	s.run("accounts set live --name live", exit.OK)
	for range 2 {
		s.run("keys create --name billing", exit.OK)
	}
}
