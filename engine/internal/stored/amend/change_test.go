package amend

import (
	"errors"
	"net/url"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/test/must"
)

func targetOf(raw string) delivery.Target {
	u, _ := url.Parse(raw)
	port, _ := strconv.Atoi(u.Port())
	if port == 0 {
		port = map[string]int{"http": 80, "https": 443}[u.Scheme]
	}
	return delivery.Target{URL: raw, Scheme: u.Scheme, Host: u.Hostname(), Port: uint16(port), URI: u.RequestURI()}
}

func TestPrefixIsReplacedByWholeSegments(t *testing.T) {
	f := func(from, to, old, want string) {
		t.Helper()
		rec := delivery.Record{Target: targetOf(old)}
		err := Apply(&Change{From: targetOf(from), Target: targetOf(to)}, &rec, false)
		if want == "" && !errors.Is(err, ErrOtherURL) || want != "" && (err != nil || rec.Target != targetOf(want)) {
			t.Errorf("%s with %s for %s: %+v, %v; want %q", old, to, from, rec.Target, err, want)
		}
		if o := targetOf(old); HasPrefix(&Change{From: targetOf(from), Target: targetOf(to)}, old, o.Host, o.Port) != (want != "") {
			t.Errorf("HasPrefix disagrees about %s for %s", old, from)
		}
	}
	f("https://a.example", "https://b.example", "https://a.example/x/y?q=1", "https://b.example/x/y?q=1")
	f("https://a.example", "https://b.example:8443/v2", "https://a.example/x", "https://b.example:8443/v2/x")
	f("https://a.example:443/v1", "https://b.example", "https://a.example/v1/x", "https://b.example/x")
	f("https://a.example/v1", "https://b.example", "https://a.example/v1?q", "https://b.example/?q")
	f("https://a.example/v1/", "https://a.example/v2/", "https://a.example/v1/x", "https://a.example/v2/x")
	f("https://a.example/hook", "https://a.example/hook/", "https://a.example/hook", "https://a.example/hook/")
	f("https://a.example/v1", "https://b.example", "https://a.example/v10", "")
	f("https://a.example", "https://b.example", "https://a.example.org/", "")
	f("https://a.example", "https://b.example", "https://a.example:8443/", "")
	f("https://a.example", "https://b.example", "http://a.example/", "")
}

func TestCallbacksFollowTheirReceiver(t *testing.T) {
	own := &delivery.Callback{Target: targetOf("https://a.example/done"), Headers: []delivery.Header{{Name: "authorization", Value: "old"}, {Name: "X-A"}}}
	other := &delivery.Callback{Target: targetOf("https://c.example/failed"), Headers: own.Headers}
	apply := func(c Change) (delivery.Record, error) {
		rec := delivery.Record{Target: targetOf("https://a.example/x"), Callback: own, FailureCallback: other}
		err := Apply(&c, &rec, false)
		return rec, err
	}
	move := Change{From: targetOf("https://a.example"), Target: targetOf("https://b.example")}
	if _, err := apply(move); err == nil || !strings.Contains(err.Error(), "authorization does not follow") {
		t.Errorf("the callback's credential: %v", err)
	}
	move.SetHeaders = []delivery.Header{{Name: "Authorization", Value: "new"}, {Name: "X-B"}}
	rec, err := apply(move)
	must.NoError(t, err)
	must.Equal(t, "the callback", *rec.Callback, delivery.Callback{
		Target: targetOf("https://b.example/done"), Headers: []delivery.Header{{Name: "Authorization", Value: "new"}, {Name: "X-A"}},
	})
	if rec.FailureCallback != other || own.Target.Host != "a.example" || own.Headers[0].Value != "old" {
		t.Errorf("another callback, or the shared one, has changed: %+v, %+v", rec.FailureCallback, own)
	}
	if rec, err = apply(Change{Target: move.Target}); err != nil || rec.Callback != own {
		t.Errorf("a whole new target has moved the callback: %+v, %v", rec.Callback, err)
	}
}

func TestChangeThatDoesNotFitIsRefused(t *testing.T) {
	later := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	f := func(want string, c Change, edit func(*delivery.Record)) {
		t.Helper()
		rec := delivery.Record{Target: targetOf("http://a.example/hook"), Headers: []delivery.Header{{Name: "X-A", Value: "1"}}}
		edit(&rec)
		err := Apply(&c, &rec, c.Replay)
		if _, refused := errors.AsType[*RefusedError](err); refused != (want != "") || refused && !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: %v, want %q", c, err, want)
		}
	}
	plain := func(*delivery.Record) {}
	cookie := func(r *delivery.Record) { r.Headers[0].Name = "cookie" }
	message := func(r *delivery.Record) { r.Message.ID[0] = 1 }
	expiring := func(r *delivery.Record) { r.ExpiresAt = later.UnixMilli() }
	away, header := targetOf("https://b.example/"), []delivery.Header{{Name: "X-B", Value: "2"}}

	f("cookie does not follow", Change{Target: away}, cookie)
	f("cookie does not follow", Change{Target: targetOf("http://a.example:81/hook")}, cookie)
	f("", Change{Target: away, RemoveHeaders: []string{"Cookie"}}, cookie)
	f("", Change{Target: targetOf("https://a.example/other")}, cookie)
	f("redacted", Change{Target: away}, func(r *delivery.Record) { r.QStash.Redact = "body" })
	callbackOf := func(edit func(*delivery.Record)) func(*delivery.Record) {
		return func(r *delivery.Record) {
			source := delivery.Record{Headers: []delivery.Header{{Name: "X-A"}}}
			source.QStash.Enabled = true
			edit(&source)
			r.QStash.Enabled, r.CallbackOf, r.QStash.Redact = true, "hr_1", CallbackRedaction(&source)
		}
	}
	f("", Change{Target: away}, callbackOf(plain))
	f("repeats a message", Change{Target: away}, callbackOf(cookie))
	f("repeats a message", Change{Target: away}, callbackOf(func(r *delivery.Record) { r.QStash.Redact = "header" }))
	f("follow an expression", Change{PolicyFields: []string{"jitter"}}, func(r *delivery.Record) { r.QStash.Enabled = true })
	f("change the endpoint", Change{Target: away}, message)
	f("retry schedule", Change{PolicyFields: []string{"max_attempts"}}, message)
	f("", Change{NextAttemptAt: later}, message)
	f("expires at 2030", Change{NextAttemptAt: later}, expiring)
	f("", Change{NextAttemptAt: later, SetsExpiry: true}, expiring)
	f("", Change{NextAttemptAt: later, Replay: true}, expiring)
	f("does not expire", Change{SetsExpiry: true, ExpiresAt: later, Replay: true}, plain)
	f("more than 1 headers", Change{SetHeaders: header, MaxHeaders: 1}, plain)
	f("more than 7 bytes", Change{SetHeaders: header, MaxHeaderBytes: 7}, plain)
	f("", Change{SetHeaders: header, RemoveHeaders: []string{"x-a"}, MaxHeaderBytes: 1}, plain) // it does not grow
	f("longer than 22", Change{From: targetOf("http://a.example"), Target: targetOf("http://a.example/v2"), MaxURLChars: 22}, plain)
}

func TestStoredChangeAppliesEveryField(t *testing.T) {
	policy := delivery.Policy{
		MaxAttempts: 7, Backoff: delivery.Fixed, Jitter: delivery.NoJitter, BaseDelay: time.Second, MaxDelay: time.Minute,
		Timeout: time.Hour, RespectRetryAfter: true, RetryOn: delivery.ClientErrors{1, 2},
	}
	want := Change{
		NextAttemptAt: time.UnixMilli(5000).UTC(), Target: targetOf("https://b.example/"), From: targetOf("https://a.example/"),
		SetHeaders: []delivery.Header{{Name: "X-A", Value: "hush"}}, RemoveHeaders: []string{"X-B"}, Policy: policy,
		PolicyFields: strings.Fields("max_attempts backoff base_delay_ms max_delay_ms jitter timeout_ms respect_retry_after retry_on"),
		SetsExpiry:   true, ExpiresAt: time.UnixMilli(6000).UTC(), Replay: true, MaxURLChars: 100, MaxHeaders: 2, MaxHeaderBytes: 30,
	}
	sealed, err := Seal(&want, nil)
	must.NoError(t, err)
	if strings.Contains(string(Encode(*sealed, false)), "hush") {
		t.Error("a finished job keeps the values of headers")
	}
	stored, err := Decode(Encode(*sealed, true))
	must.NoError(t, err)
	got, err := Open(stored, nil)
	must.NoError(t, err)
	must.Equal(t, "the change", *got, want)

	rec := delivery.Record{Target: targetOf("https://a.example/x"), Headers: []delivery.Header{{Name: "x-a"}, {Name: "X-B"}, {Name: "X-C"}}}
	rec.RetryDelay = "1000"
	must.NoError(t, Apply(got, &rec, false))
	must.Equal(t, "the record", rec, delivery.Record{
		Target: targetOf("https://b.example/x"), Headers: []delivery.Header{{Name: "X-C"}, {Name: "X-A", Value: "hush"}}, Policy: policy, ExpiresAt: 6000,
	})
}
