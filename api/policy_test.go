package api

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/test/must"
)

const serverPolicy = `{"source":"server","attempts_source":"server","timeout_source":"server","max_attempts":25,"backoff":"exponential","base_delay_ms":1000,"max_delay_ms":3600000,` +
	`"jitter":"full","timeout_ms":30000,"respect_retry_after":true,"retry_on":[]}`

func TestDefaultPolicyIsChangedFieldByField(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{}, nil)
	key, other := s.account(), s.account()
	s.do("GET", "/v1/default-policy", key, "").wantParts(200, serverPolicy)
	s.do("PATCH", "/v1/default-policy", key, `{"max_attempts":99,"backoff":"fixed","retry_on":[423,409]}`).
		wantParts(200, `"max_attempts":25`, `"max_attempts is treated as 25`)
	s.do("PATCH", "/v1/default-policy", key, `{"attempts":1}`).refused(400, "did you mean", "max_attempts")
	s.do("PATCH", "/v1/default-policy", key, `{"timeout_ms":2000,"jitter":"up"}`).refused(400, "jitter", "full or none")
	s.do("PATCH", "/v1/default-policy", key, `{"backoff":null,"retry_on":null,"jitter":"none","base_delay_ms":200,"respect_retry_after":false}`).want(200)
	read := s.do("GET", "/v1/default-policy", key, "")
	read.wantParts(200, `{"source":"account","attempts_source":"account","timeout_source":"server","max_attempts":25,"backoff":"fixed","base_delay_ms":200,"max_delay_ms":3600000,`+
		`"jitter":"none","timeout_ms":30000,"respect_retry_after":false,"retry_on":[409,423]}`)
	s.do("PATCH", "/v1/default-policy", key, read.body).wantParts(200, read.body) // without a warning
	s.do("GET", "/v1/default-policy", other, "").wantParts(200, serverPolicy)
	for range 2 {
		s.do("DELETE", "/v1/default-policy", key, "").want(204)
	}
	s.do("GET", "/v1/default-policy", key, "").wantParts(200, serverPolicy)
}

func TestSendsStartFromTheDefaultPolicyAtTheirAcceptance(t *testing.T) {
	t.Parallel()
	s, conflict := startServer(t, Options{}, nil), startReceiver(t, 409)
	key := s.trustedKey()
	s.do("PATCH", "/v1/default-policy", key, `{"max_attempts":2,"base_delay_ms":100,"retry_on":[409]}`).want(200)
	body := func(more string) string { return `{"target":"` + conflict.url + `"` + more + `}` }
	send := func(more string) string {
		return s.do("POST", "/v1/send", key, body(more)).want(202)["queue_id"].(string)
	}
	var batch struct {
		Results []struct {
			ID string `json:"queue_id"`
		}
	}
	if err := json.Unmarshal([]byte(s.do("POST", "/v1/send/batch", key, "["+body("")+"]").body), &batch); err != nil {
		t.Fatal(err)
	}
	const keyed = `,"idempotency_key":"k","delay_ms":3600000`
	waiting := send(keyed)
	want := map[string]string{ // status, attempts made, and their limit
		send(""):                               "dead_letter 2 2",
		batch.Results[0].ID:                    "dead_letter 2 2",
		send(`,"delivery":{"max_attempts":1}`): "dead_letter 1 1",
		send(`,"delivery":{"retry_on":null}`):  "dead_letter 2 2",
		send(`,"delivery":{"retry_on":[423]}`): "rejected 1 2",
		send(`,"delivery":{"retry_on":[]}`):    "rejected 1 2",
	}
	s.do("DELETE", "/v1/default-policy", key, "").want(204)
	want[send("")] = "rejected 1 25"
	for id, want := range want {
		d := s.awaitFinal(key, id)
		if got := fmt.Sprint(d["status"], " ", len(d["attempts"].([]any)), " ", d["max_attempts"]); got != want {
			t.Errorf("%s ends as %q, want %q", id, got, want)
		}
	}
	s.do("POST", "/v1/send", key, body(keyed)).wantParts(202, waiting, `"duplicate":true`)
	s.do("GET", "/v1/deliveries/"+waiting, key, "").wantParts(200, `"max_attempts":2`)
}

func TestOnlyTheOperatorRaisesTheLongestTimeout(t *testing.T) {
	t.Parallel()
	for limit, want := range map[time.Duration][2]time.Duration{
		0: {30 * time.Second, 15 * time.Minute}, 2 * time.Hour: {2 * time.Hour, 15 * time.Minute}, 5 * time.Second: {5 * time.Second, 5 * time.Second},
	} {
		s := startServer(t, Options{Dev: true, MaxTimeout: limit}, nil)
		key := s.account()
		const target = "http://127.0.0.1:9999/"
		sent := s.do("POST", "/v1/send", key, `{"target":"`+target+`","delay_ms":3600000,"delivery":{"timeout_ms":9000000}}`).want(202)
		owner, err := s.engine.AuthenticateKey([]byte(key))
		must.NoError(t, err)
		for i, text := range []string{sent["queue_id"].(string), s.publish(key, target, "{}", inAnHour)} {
			id, _ := engine.ParseDeliveryID(text)
			d, err := s.engine.Delivery(t.Context(), owner.Account, id, engine.ReadOptions{})
			if err != nil || d.Timeout != want[i] || sent["warnings"] == nil {
				t.Errorf("limit %v: %s has the timeout %v, want %v: %v, %v", limit, text, d.Timeout, want[i], err, sent["warnings"])
			}
		}
	}
}

func TestSendGetsUpTo25AttemptsUnlessNewerWorkWaitsBehindIt(t *testing.T) {
	t.Parallel()
	s, key := startDev(t)
	const target = `"target":"http://localhost:19999/"`
	attempts := func() string {
		t.Helper()
		var got []any
		for _, more := range []string{"", `,"ordering_key":"a"`, `,"ordering_key":"a","on_failure":"skip"`, `,"queue":"a"`, `,"queue":"a","delivery":{"max_attempts":25}`} {
			id := s.sendOK(key, `{`+target+`,"delay_ms":3600000`+more+`}`)
			got = append(got, s.do("GET", "/v1/deliveries/"+id, key, "").want(200)["max_attempts"])
		}
		send := sendIn(s.do("POST", "/v1/schedules", key, `{"cron":"@yearly","send":{`+target+`,"callback":{`+target+`}}}`).want(201))
		for _, request := range []any{send, send["callback"]} {
			got = append(got, request.(map[string]any)["delivery"].(map[string]any)["max_attempts"])
		}
		return fmt.Sprint(got)
	}
	const defaults = "[25 25 10 10 25 25 25]"
	must.Equal(t, "without a policy", attempts(), defaults)
	shown := s.do("PATCH", "/v1/default-policy", key, `{"timeout_ms":2000}`)
	shown.wantParts(200, `"source":"account","attempts_source":"server","timeout_source":"account","max_attempts":25`)
	must.Equal(t, "with a policy that names no number", attempts(), defaults)
	s.do("PATCH", "/v1/default-policy", key, strings.Replace(shown.body, `:25,`, `:7,`, 1)).wantParts(200, `"attempts_source":"account"`)
	must.Equal(t, "with a number", attempts(), "[7 7 7 7 25 7 7]")
	s.do("PATCH", "/v1/default-policy", key, `{"max_attempts":25}`).want(200)
	must.Equal(t, "with the default as its number", attempts(), "[25 25 25 25 25 25 25]")
	s.do("PATCH", "/v1/default-policy", key, shown.body).want(200)
	must.Equal(t, "after the policy was written back", attempts(), defaults)
}

func TestShownPolicyCanBeWrittenIntoASend(t *testing.T) {
	t.Parallel()
	s, key := startDev(t)
	policy := strings.Replace(s.do("GET", "/v1/default-policy", key, "").body, `:25,`, `:7,`, 1)
	receipt := s.do("POST", "/v1/send", key, `{"target":"`+startReceiver(t, 200).url+`","delivery":`+policy+`}`).want(202)
	s.do("GET", "/v1/deliveries/"+receipt["queue_id"].(string), key, "").wantParts(200, `"max_attempts":7`)
}

// storedPolicy returns the timeout of a send, and which of its attempts and its timeout are named.
func (s *testServer) storedPolicy(key, send string) string {
	d := s.do("GET", "/v1/deliveries/"+s.sendOK(key, send), key, "").want(200)
	owner, err := s.engine.AuthenticateKey([]byte(key))
	must.NoError(s.t, err)
	id, _ := engine.ParseDeliveryID(d["queue_id"].(string))
	stored, err := s.engine.Delivery(s.t.Context(), owner.Account, id, engine.ReadOptions{})
	must.NoError(s.t, err)
	return fmt.Sprint(d["attempts_source"], " ", d["attempts_left"], " ", stored.Timeout)
}

func TestNumberThatEqualsTheDefaultIsStillNamed(t *testing.T) {
	t.Parallel()
	s, key := startDev(t)
	const byDefault, named = "server map[max:25 min:5] 30s", "<nil> map[max:25 min:25] 30s"
	f := func(more, want string) {
		t.Helper()
		must.Equal(t, more, s.storedPolicy(key, later("http://localhost:19999/", more)), want)
	}
	f("", byDefault)
	f(`,"queue":"a"`, "server map[max:10 min:5] 30s")
	f(`,"delivery":{"max_attempts":null}`, byDefault)
	f(`,"delivery":{"max_attempts":25}`, named)
	f(`,"delivery":{"maxAttempts":25}`, named)
	f(`,"delivery":{"max_attempts":25,"attempts_source":"server"}`, byDefault)
	f(`,"delivery":{"attempts_source":"server","max_attempts":3}`, "<nil> map[max:3 min:3] 30s")
	s.do("POST", "/v1/send", key, later("http://localhost:19999/", `,"delivery":{"attempts_source":"sever"}`)).refused(400, "delivery.attempts_source", "sever", "account or server")

	s.do("PATCH", "/v1/default-policy", key, `{"max_attempts":25,"timeout_ms":10000}`).wantParts(200, `"attempts_source":"account","timeout_source":"account"`)
	f("", "<nil> map[max:25 min:25] 10s")
	s.do("PATCH", "/v1/default-policy", key, `{"timeout_source":"server"}`).wantParts(200, `"attempts_source":"account","timeout_source":"server"`)
	f("", named)
	s.do("PATCH", "/v1/default-policy", key, `{"attempts_source":"server"}`).want(200)
	f("", byDefault)
}

func TestCopiesKeepTheDefaultAttempts(t *testing.T) {
	t.Parallel()
	s, key := startDev(t)
	const target, callback = "http://localhost:19999/", `,"callback":{"target":"http://localhost:19999/done"}`
	copyOf := func(more, from, to string) *response {
		shown := s.do("GET", "/v1/deliveries/"+s.sendOK(key, later(target, more))+"?include=payload", key, "")
		id := s.sendOK(key, strings.Replace(shown.body, from, to, 1))
		return s.do("GET", "/v1/deliveries/"+id, key, "")
	}
	copyOf(`,"queue":"a"`+callback, "", "").wantParts(200, `"max_attempts":10,"attempts_source":"server"`, `"max_attempts":25,"attempts_source":"server"`)
	copyOf("", `"max_attempts":25`, `"max_attempts":7`).wantParts(200, `"max_attempts":7,"attempts_left"`)
	copyOf("", `{`, `{"delivery":{"max_attempts":25},`).wantParts(200, `"max_attempts":25,"attempts_left"`)

	const unnamed = `"delivery":{"attempts_source":"server","max_attempts":25`
	shown := s.do("PUT", "/v1/schedules/a", key, `{"cron":"@yearly","send":{"target":"`+target+`"`+callback+`}}`)
	s.do("PUT", "/v1/schedules/a", key, strings.ReplaceAll(shown.body, `"POST"`, `"PUT"`)).wantParts(200, unnamed, `"attempts_source":"server","timeout_source":"server"`)
	run := s.do("POST", "/v1/schedules/a/run", key, "").want(202)["queue_id"].(string)
	s.do("GET", "/v1/deliveries/"+run, key, "").wantParts(200, `"attempts_source":"server"`, `"next_run_at":"`)
	queued := s.do("PUT", "/v1/schedules/a", key, strings.Replace(shown.body, `"send":{`, `"send":{"queue":"a",`, 1))
	queued.wantParts(200, `"delivery":{"attempts_source":"server","max_attempts":10`)
	s.do("PUT", "/v1/schedules/a", key, strings.Replace(queued.body, `"queue":"a",`, "", 1)).wantParts(200, unnamed)
	s.do("PATCH", "/v1/schedules/a", key, `{"send_change":{"delivery":{"max_attempts":25}}}`).wantParts(200, `"delivery":{"max_attempts":25`)
}

// Release 0.11.0 copied its ten seconds into every policy, and gave a schedule its own timeout nevertheless.
func TestPolicyOfTheLastReleaseKeepsItsTimeoutForSendsOnly(t *testing.T) {
	t.Parallel()
	s, key := startDev(t)
	owner, err := s.engine.AuthenticateKey([]byte(key))
	must.NoError(t, err)
	must.NoError(t, s.engine.Accounts().ChangeDefaultPolicy(t.Context(), owner.Account, func(*engine.Policy) (*engine.Policy, error) {
		p := delivery.ServerPolicy()
		p.Timeout, p.Unnamed = 10*time.Second, p.Unnamed&^delivery.FieldTimeout|delivery.CopiedTimeout
		return &p, nil
	}))
	f := func(change, ofSend, ofSchedule string) {
		t.Helper()
		s.do("PATCH", "/v1/default-policy", key, change).want(200)
		must.Equal(t, change, s.storedPolicy(key, later("http://localhost:19999/", "")), "server map[max:25 min:5] "+ofSend)
		s.do("POST", "/v1/schedules", key, `{"cron":"@yearly","send":{"target":"http://localhost:19999/"}}`).wantParts(201, `"timeout_ms":`+ofSchedule+`,`)
	}
	f(`{"retry_on":[409]}`, "10s", "900000")
	f(s.do("GET", "/v1/default-policy", key, "").body, "10s", "900000")
	f(`{"timeout_ms":10000}`, "10s", "10000")
	f(`{"timeout_ms":30000}`, "30s", "30000")
	f(`{"timeout_source":"server"}`, "30s", "900000")
}
