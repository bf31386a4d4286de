package main

import (
	"regexp"
	"strings"
	"testing"

	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/live"
	"github.com/harepost/harepost/test/must"
)

func TestQStashCommandsPrintTheVariables(t *testing.T) {
	server, err := live.Start()
	must.NoError(t, err)
	defer func() { must.NoError(t, server.Close()) }()
	t.Setenv("HAREPOST_URL", server.URL+"/v1/")
	t.Setenv("HAREPOST_API_KEY", server.APIKey)
	t.Setenv("HAREPOST_ADMIN_TOKEN", live.AdminToken)
	run := func(line, pattern string) []string {
		t.Helper()
		status, stdout, stderr := runHere(t, strings.Fields(line)...)
		match := regexp.MustCompile(pattern).FindStringSubmatch(stdout)
		if status != exit.OK || match == nil {
			t.Fatalf("%s: status %d, want %s in\n%s%s", line, status, pattern, stdout, stderr)
		}
		return match
	}
	const key = `(sig_[A-Z2-7]{52})`
	url := "^QSTASH_URL=" + regexp.QuoteMeta(server.URL) + "\n"
	next := run("qstash env", url+"QSTASH_TOKEN="+server.APIKey+"\nQSTASH_CURRENT_SIGNING_KEY="+key+"\nQSTASH_NEXT_SIGNING_KEY="+key+"\n$")[2]
	run("qstash rotate --export", "^export QSTASH_CURRENT_SIGNING_KEY="+next+"\nexport QSTASH_NEXT_SIGNING_KEY="+key+"\n$")
	run("qstash env --json", `"QSTASH_CURRENT_SIGNING_KEY": ?"`+next+`"`)

	run("accounts create other", "")
	run("qstash env --account-id other", url+"QSTASH_CURRENT") // the admin token is not printed

	id := run("send "+cmdtest.RefusingURL()+" --delay 1h --retry-delay 1000*retried", `hr_\w+`)[0]
	run("deliveries get "+id, `retry delay 1000\*retried`)
}
