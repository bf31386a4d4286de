package sendreq

import (
	"strings"
	"testing"
)

func TestSendOrdering(t *testing.T) {
	f := func(members, key string, skip bool) {
		t.Helper()
		send := mustDecode(t, with(members)).Send
		if send.OrderingKey != key || send.SkipFailed != skip {
			t.Errorf("%s: key %q, skip %t", members, send.OrderingKey, send.SkipFailed)
		}
	}
	f(`"ordering_key":"customer 7"`, "customer 7", false)
	f(`"ordering_key":"é","on_failure":"block"`, "é", false)
	f(`"on_failure":"skip","ordering_key":"k"`, "k", true)
	f(`"ordering_key":null,"on_failure":null`, "", false)
	long := strings.Repeat("é", 255) // characters, not bytes
	f(`"ordering_key":"`+long+`"`, long, false)

	mustRefuse(t, with(`"ordering_key":"`+long+`x"`), "ordering_key", "255", "has 256 characters and starts with")
	mustRefuse(t, with(`"ordering_key":""`), "ordering_key", "1 to 255")
	mustRefuse(t, with(`"ordering_key":" k"`), "ordering_key", "space", `ordering_key is " k"`)
	mustRefuse(t, with(`"ordering_key":"a\n"`), "ordering_key", "printable")
	mustRefuse(t, with(`"ordering_key":7.5`), "ordering_key", "a number", "a string")
	mustRefuse(t, with(`"ordering_key":"k","on_failure":"stop"`), "on_failure", "stop", "block or skip")
	mustRefuse(t, with(`"ordering_key":"k","on_failure":true`), "on_failure", "a string")
	mustRefuse(t, with(`"on_failure":"block"`), "on_failure", "ordering_key")
	mustRefuse(t, with(`"on_failure":"skip","ordering_key":null`), "on_failure", "ordering_key")
}
