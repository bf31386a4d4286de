package sendreq

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/test/must"
)

// checkSameSend ignores the headers and labels, which are nil or empty depending on the pool.
func checkSameSend(t *testing.T, what string, got, want *Request) {
	t.Helper()
	a, b := got.Send, want.Send
	a.Headers, a.Labels, b.Headers, b.Labels = nil, nil, nil, nil
	must.Equal(t, what, a, b)
}

func TestCamelCaseIsReadLikeSnakeCase(t *testing.T) {
	const policy = `{"max_attempts":3,"base_delay_ms":200,"max_delay_ms":2000,"timeout_ms":3000,"respect_retry_after":false,"retry_on":[409]}`
	snake := with(`"on_failure":"skip","ordering_key":"o","body":"e30=","body_encoding":"base64","retry_delay":"1000","idempotency_key":"k",` +
		`"expires_at":"2026-07-10T14:22:20Z","delay_ms":5,"not_before":"2026-06-10T14:22:20Z","rate":2,"flow_key":"f",` +
		`"quota":{"limit":1,"period_seconds":60},"delivery":` + policy + `,` +
		`"callback":{"target":"https://example.com/a","each_attempt":true,"delay_ms":7,"retry_delay":"2000"},` +
		`"failure_callback":{"target":"https://example.com/b","delivery":` + policy + `}`)
	camel := regexp.MustCompile(`_.`).ReplaceAllStringFunc(snake, func(s string) string { return strings.ToUpper(s[1:]) })
	got := mustDecode(t, camel)
	checkSameSend(t, camel, got, mustDecode(t, snake))
	must.Equal(t, "the warnings", strings.Join(got.Warnings.List, "; "), "")
}

func TestUnusableCamelCaseIsRefused(t *testing.T) {
	for members, field := range map[string]string{
		`"delayMs":9,"delay_ms":5`:                         "delayMs",
		`"delay_ms":5,"delayMs":9`:                         "delayMs",
		`"delayMs":"1h","flowKey":"f"`:                     "delayMs",
		`"idempotencyKey":" k"`:                            "idempotencyKey",
		`"retryDelay":"1 +"`:                               "retryDelay",
		`"orderingKey":"o","queue":"q"`:                    "ordering_key",
		`"onFailure":"skip"`:                               "onFailure",
		`"expiresAt":"2020-01-01T00:00:00Z"`:               "expiresAt",
		`"notBefore":"2040-01-01T00:00:00Z"`:               "notBefore",
		`"bodyEncoding":"base64","body":"private!"`:        "body_encoding",
		`"delivery":{"retryOn":[409,200],"maxAttempts":2}`: "retryOn",
		`"failureCallback":{"target":"ftp://a"}`:           "failureCallback",
		`"maxAttempts":2`:                                  `did you mean "delivery.max_attempts"`,
		`"delayMs":5,"delay_ms":"soon"`:                    "delay_ms",
		`"delayMs":[`:                                      "malformed JSON",
	} {
		mustRefuse(t, with(members), field)
	}
	for members, sameAs := range map[string]string{
		`"delay_ms":null,"delayMs":9`: `"delay_ms":9`, `"delay_ms":5,"delayMs":null`: `"delay_ms":5`, `"delay_ms":5,"delayMs":5`: `"delay_ms":5`,
		`"expiresAt":"0001-01-01T00:00:00"`: "",
	} {
		checkSameSend(t, members, mustDecode(t, with(members)), mustDecode(t, with(sameAs)))
	}
	_, err := decodeSend(t, newParser(), with(`"idempotencyKey":"a"`), "b")
	checkRefusal(t, "another key in the header", err, []string{"idempotencyKey", "differ"})

	r := newParser().Acquire(0, []byte(with(`"notBefore":"2026-06-11T00:00:00Z"`)))
	defer r.Release()
	_, err = r.DecodeScheduled(testNow, time.Minute)
	checkRefusal(t, "a schedule", err, []string{"notBefore"})
}

func TestUnknownFieldIsRefusedWithTheNearestKnown(t *testing.T) {
	for members, nearest := range map[string]string{
		`"delay":5`: "delay_ms", `"send_at":"2026-06-11T00:00:00Z"`: "not_before", `"signed":true`: "sign", `"Target":"x"`: "target",
		`"max_attempts":2`: "delivery.max_attempts", `"delivry":{}`: "delivery", `"delivery":{"timeout":3}`: "delivery.timeout_ms",
		`"delivery":{"delay_ms":3}`: "delay_ms", `"quota":{"limt":1}`: "quota.limit", `"payload":1,"body":""`: "body", `"data":1,"method":"GET"`: "body",
		`"callback":{"url":"https://example.com"}`: "callback.target",
	} {
		mustRefuse(t, with(members), "unknown field", `"`+nearest+`"`, "metadata is for your own data")
	}
	mustRefuse(t, with(`"dry_run":true`), "has no dry run")
	for _, members := range []string{`"x":null`, `"payload":null`, `"delivery":{"x":null}`, `"dry_run":false`, `"metadata":{"x":1},"body":{"x":1}`} {
		must.Equal(t, members, len(mustDecode(t, with(members)).Warnings.List), 0)
	}
}

// The advice must not name a field that would be refused in turn.
func TestEveryAdvisedFieldIsKnown(t *testing.T) {
	for _, path := range sendPaths {
		steps := strings.Split(path, ".")
		members := `"` + strings.Join(steps, `":{"`) + `":true` + strings.Repeat("}", len(steps)-1)
		if _, err := decodeSend(t, newParser(), "{"+members+"}", ""); strings.Contains(err.Error(), "unknown field") {
			t.Errorf("%s: %v", path, err)
		}
	}
}

func TestPayloadWithoutBodyIsRefused(t *testing.T) {
	mustRefuse(t, with(`"payload":{"a":1}`), "body is missing", `"payload"`)
	mustRefuse(t, with(`"data":"x","method":"PUT"`), "body is missing", `"data"`)
	mustRefuse(t, with(`"json":[],"body":null,"method":"PATCH"`), "body is missing", `"json"`)
}

func TestComputedValuesAreReadInEitherSpelling(t *testing.T) {
	check := func(members, sameAs, warning string) {
		t.Helper()
		got := mustDecode(t, with(members))
		checkSameSend(t, members, got, mustDecode(t, with(sameAs)))
		if w := got.Warnings.List; len(w) != min(1, len(warning)) || !strings.Contains(strings.Join(w, ""), warning) {
			t.Errorf("%s: the warnings are %q, want %q", members, w, warning)
		}
	}
	both := func(snake, sameAs, warning string) {
		t.Helper()
		check(snake, sameAs, warning)
		check(spell(snake)[0].camel, sameAs, warning)
	}
	const callback = `"callback":{"target":"https://example.com"`
	both(`"delay_ms":3599999.01`, `"delay_ms":3600000`, "")
	both(`"delay_ms":1e-3`, `"delay_ms":1`, "")
	both(`"delay_ms":-0.4`, "", "delay_ms is negative")
	both(`"delay_ms":-86400000`, "", "delay_ms is negative, and counts as 0")
	both(`"delay_ms":-1702967296`, "", "delay_ms is negative by 19.7 days, and counts as 0: the likely cause is an overflow")
	both(callback+`,"delay_ms":-12}`, callback+"}", "callback.delay_ms is negative")
	both(`"delivery":{"base_delay_ms":1499.5,"timeout_ms":2000.1}`, `"delivery":{"base_delay_ms":1500,"timeout_ms":2001}`, "")
	for _, number := range []string{"1781136000", "1781136000000", "1781136000.000", "1781136000000.5", "1.781136E9"} {
		both(`"not_before":`+number, `"not_before":"2026-06-11T00:00:00Z"`, "")
		both(`"expires_at":`+number, `"expires_at":"2026-06-11T00:00:00Z"`, "")
	}
	both(`"idempotency_key":12345678901234567890123,"ordering_key":-7,"flow_key":4711.0`, `"idempotency_key":"12345678901234567890123","ordering_key":"-7","flow_key":"4711"`, "")

	// Only in camel case.
	mustRefuse(t, with(`"notBefore":"2026-06-11T00:00:00.0000000"`), "not_before")
	mustRefuse(t, with(`"expiresAt":"2026-06-11 00:00:00"`), "expires_at")
	check(`"delayMs":"5000"`, `"delay_ms":5000`, "")
	mustRefuse(t, with(`"not_before":"2026-06-11T00:00:00"`), "not_before")
	mustRefuse(t, with(`"delivery":{"maxAttempts":2},"delay_ms":"5000"`), "delay_ms")

	for _, unusable := range []string{`"idempotency_key":0`, `"ordering_key":0`, `"flow_key":1.5`, `"idempotency_key":1e21`, `"not_before":0`} {
		mustRefuse(t, with(spell(unusable)[0].camel), strings.Split(unusable, `"`)[1])
		mustRefuse(t, with(unusable), strings.Split(unusable, `"`)[1])
	}
}

func TestChangeAndScheduleRefuseANegativeDelay(t *testing.T) {
	_, _, changeErr := newParser().ReadChange(0, []byte(`{"delay_ms":-0.5}`), false, "", testNow)
	r := newParser().Acquire(0, []byte(with(`"delay_ms":-5`)))
	defer r.Release()
	if _, scheduleErr := r.DecodeScheduled(testNow, time.Minute); changeErr == nil || scheduleErr == nil {
		t.Errorf("the change has the error %v, and the schedule %v", changeErr, scheduleErr)
	}
}
