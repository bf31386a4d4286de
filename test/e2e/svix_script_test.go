package e2e

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/harepost/harepost/test/cmdtest"
)

const testScript = `function handler(w) {
	if (w.payload.fail) throw new Error("no amount");
	w.cancel = !!w.payload.cancel;
	w.payload = {text: w.env.GREETING};
	return w;
}
`

func TestCommandsSetAScriptAndExplainItsResults(t *testing.T) {
	t.Parallel()
	_, u := startDevUser(t)
	receiver := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	t.Cleanup(receiver.Close)
	u.run(exitOK, "apps", "create", "Shop", "--uid", "shop")
	u.run(exitOK, "endpoints", "create", "shop", receiver.URL, "--uid", "erp")
	script := func(verb string, flags ...string) []string {
		return append([]string{"endpoints", "transformation", verb, "shop", "erp"}, flags...)
	}
	u.prints("cannot be run", exitRefused, script("set", "--code", "function handler( {")...)
	u.prints("enabled|GREETING|the sender", exitOK, script("set", "--code", windowsFile(t, testScript), "--variables", `{"GREETING":"hello"}`)...)
	for _, id := range []string{"send", "cancel", "fail"} {
		u.run(exitOK, "messages", "send", "shop", "paid", "--event-id", id, "-d", `{"`+id+`":true}`)
	}
	u.prints(`POST `+receiver.URL+`|{"text":"hello"}`, exitOK, script("try", "--message", "send")...)
	u.prints("cancels", exitOK, script("try", "--event-type", "paid", "-d", `{"cancel":1}`)...)
	u.prints("no amount", exitRefused, script("try", "--message", "fail")...)
	for command, want := range map[string]string{
		"messages attempts shop send --details":         `{"text":"hello"}`,
		"messages get shop cancel":                      "canceled, by a person, a change of the endpoint or its script",
		"messages get shop fail":                        "harepost endpoints transformation try ep_",
		"endpoints stats shop erp":                      "canceled by a person or the script: 1",
		"endpoints attempts shop erp --status canceled": "canceled",
	} {
		cmdtest.Eventually(t, want, func() string { return u.output(strings.Fields(command)...) })
	}
	u.prints("disabled|GREETING", exitOK, script("set", "--no-enabled")...)
	u.prints("none", exitOK, script("remove", "--yes")...)
}
