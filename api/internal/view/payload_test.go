package view

import (
	"strings"
	"testing"

	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/internal/weburl"
)

// hashOfABC is the test vector of FIPS 180-2.
const hashOfABC = "REDACTED:ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad"

func TestValuesAreShownMaskedOrRedacted(t *testing.T) {
	headers := []engine.Header{{Name: "Content-Type", Value: "abc"}, {Name: "x-token", Value: "abc"}, {Name: "Authorization", Value: "abc"}}
	short := strings.NewReplacer(hashOfABC, "hash", weburl.Masked, "mask")
	f := func(scope web.Scope, redact, want string) {
		t.Helper()
		var p engine.Params
		p.QStash.Redact = redact
		got := string(Body(&web.Caller{}, []byte("abc"), &p))
		for _, h := range Headers(&web.Caller{Scope: scope}, headers, redact) {
			got += " " + h.Value
		}
		if got = short.Replace(got); got != want {
			t.Errorf("scope %s, %q: got %s, want %s", scope, redact, got, want)
		}
	}
	f(web.Full, "body", "hash abc abc mask")
	f(web.Full, "header", "abc hash hash hash")
	f(web.Full, "header[X-Token], body", "hash abc hash mask")
	f(web.Full, "header[Authorization]", "abc abc abc hash")
	f(web.Full, "of a later release", "hash hash hash hash")
	f(web.Read, "header,body", "hash hash mask mask")
	f(web.Support, "", "abc abc mask mask")
	f(web.Full, "", "abc abc abc mask")
}

func TestBodyOfQStashCallbackIsRedacted(t *testing.T) {
	p := engine.Params{CallbackOf: "hr_1"}
	if got := string(Body(&web.Caller{}, []byte("abc"), &p)); got != "abc" {
		t.Errorf("a callback of /v1 reads %s", got)
	}
	p.QStash.Enabled = true
	if got := string(Body(&web.Caller{}, []byte("abc"), &p)); got != hashOfABC {
		t.Errorf("a callback of /v2 reads %s", got)
	}
}

func TestMistypedRedactionIsRefused(t *testing.T) {
	for _, text := range []string{"bdy", "header[", "header[]", "header[a]b", `header["a"]`, "body[a]", "body header", strings.Repeat("body,", 300)} {
		if CheckRedaction(text) == nil {
			t.Errorf("%q is accepted", text)
		}
	}
	if err := CheckRedaction("Body, headers,header[ X-A ],"); err != nil {
		t.Error(err)
	}
}
