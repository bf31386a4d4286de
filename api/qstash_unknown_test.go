package api

import (
	"strings"
	"testing"

	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/test/must"
)

func TestBatchRefusesWhatItWouldIgnore(t *testing.T) {
	t.Parallel()
	s, key := startDev(t)
	to := `{"destination":"` + startReceiver(t, 200).url + `"`
	for rest, reason := range map[string]string{
		`,"delay":"1h"}`:                       `unknown field \"delay\"`,
		`,"queueName":"q"}`:                    `did you mean \"queue\"`,
		`,"headers":{"X-Tenant":"7"}}`:         "Upstash-Forward-",
		`,"headers":{"Upstash-Priority":"1"}}`: "it is unknown",
	} {
		s.publishBatch(key, to+"}", to+rest).refused(400, "batch[1]", reason)
	}
	s.do("POST", "/v2/batch", key, "["+to+"}]", "Upstash-Delay: 1h").refused(400, "Upstash-Delay", "each message")

	harmless := `[` + to + `,"queue":null,"delay":null,"headers":{"X-Tenant":null,"content-type":"text/plain","upstash-telemetry-sdk":"js"}}]`
	s.do("POST", "/v2/batch", key, harmless, "Upstash-Telemetry-Sdk: js").wantMessages(200, `[{"messageId":"ID"}]`)
}

func TestEveryRouteOfV2RefusesAnUnknownField(t *testing.T) {
	t.Parallel()
	s, key := startDev(t)
	endpoints := `"endpoints":[{"url":"` + startReceiver(t, 200).url + `"}],`
	valid := map[string]string{
		"POST /v2/queues":                    `"queueName":"q",`,
		"POST /v2/topics/{name}/endpoints":   endpoints,
		"DELETE /v2/topics/{name}/endpoints": endpoints,
	}
	inPath := strings.NewReplacer("{", "", "}", "")
	for _, resource := range s.router.Resources {
		if !isQStash(resource.Path) || resource.Path == "/v2/batch" {
			continue
		}
		for _, r := range resource.Routes {
			if isMessage := r.Flags&web.ForeignQuery != 0; !isMessage {
				s.do(r.Method, inPath.Replace(r.Path), key, "{"+valid[r.Method+" "+r.Path]+`"colour":"red"}`).refused(400, "colour")
			}
		}
	}
	for _, body := range []string{"", "\n", "null", "null\n", `""`, "[]", "{}", `{"colour":null}`} {
		s.do("POST", "/v2/flowControl/f/pause", key, body).want(200)
	}
	s.do("POST", "/v2/flowControl/f/pin?parallelism=2&rat=5", key, "").refused(400, "rat", "rate")
	s.do("POST", "/v2/flowControl/f/pin?parallelism=2&dry_run=false", key, "").want(200)
	s.do("POST", "/v2/flowControl/f/unpin?parallelism=true&period=true", key, "").refused(400, "period")
}

func TestURLGroupCanBeWrittenBackButHasNoOtherFields(t *testing.T) {
	t.Parallel()
	s, key := startDev(t)
	url := startReceiver(t, 200).url
	s.do("POST", "/v2/topics/g/endpoints", key, `{"endpoints":[{"url":"`+url+`","nmae":"a"}]}`).refused(400, "endpoints[0].nmae", "endpoints[0].name")
	shown := s.do("POST", "/v2/topics/g/endpoints", key, `{"endpoints":[{"url":"`+url+`","name":"a"}]}`)
	shown.want(200)
	s.do("POST", "/v2/topics/other/endpoints", key, shown.body).wantParts(200, `{"name":"other"`, url)
	s.do("DELETE", "/v2/topics/g/endpoints", key, shown.body).want(200)
}

// The Python library writes its callback_headers in this way.
func TestCallbackForwardsAHeaderWithoutTheWordForward(t *testing.T) {
	t.Parallel()
	s, key := startDev(t)
	callback := startReceiver(t, 200)
	s.publish(key, startReceiver(t, 200).url, "", "Upstash-Callback: "+callback.url, "Upstash-Callback-X-Tenant: 7")
	must.Equal(t, "the callback's header", callback.next(t).header.Get("X-Tenant"), "7")
}

func TestScheduleOfV2HonoursAKeyAndRefusesWhatItWouldIgnore(t *testing.T) {
	t.Parallel()
	s, key := startDev(t)
	url := startReceiver(t, 200).url
	create := func(headers ...string) *response {
		return s.do("POST", "/v2/schedules/"+url, key, "", append(headers, "Upstash-Cron: "+rarely)...)
	}
	for _, once := range []string{"Idempotency-Key: a", "Upstash-Deduplication-Id: b"} {
		first := create(once, "Upstash-Forward-X-Tenant: 1").want(200)
		must.Equal(t, "the repeat", create("Upstash-Forward-X-Tenant: 1", once).want(200), first)
		create(once, "Upstash-Forward-X-Tenant: 2").want(200)
	}
	create("Upstash-Not-Before: 1").refused(400, "Upstash-Not-Before")
	create("Upstash-Content-Based-Deduplication: true").refused(400, "never deduplicated")
	create("Upstash-Content-Based-Deduplication: false").want(200)
	must.Equal(t, "the schedules", strings.Count(s.do("GET", "/v2/schedules", key, "").body, "scheduleId"), 5)
}

func TestMaskOfV2KeepsTheStoredValueOrIsRefused(t *testing.T) {
	t.Parallel()
	s, _ := startDev(t)
	key, target, callback := s.trustedKey(), startReceiver(t, 200), startReceiver(t, 200)
	withUser := func(user string) string { return strings.Replace(target.url, "://", "://"+user+"@", 1) }
	full, masked := withUser("me:pw"), withUser("***")
	wantCredentials := func() {
		t.Helper()
		must.Equal(t, "the credentials", target.next(t).header.Get("Authorization"), "Basic bWU6cHc=")
	}
	s.do("POST", "/v2/publish/"+masked, key, "").refused(400, "mask")
	s.do("POST", "/v2/publish/"+target.url, key, "", "Upstash-Forward-Authorization: ***").refused(400, "mask")
	s.do("POST", "/v1/send", key, `{"target":"`+masked+`"}`).refused(400, "mask")

	shown := s.do("POST", "/v2/topics/g/endpoints", key, `{"endpoints":[{"url":"`+full+`"}]}`).body
	s.do("POST", "/v2/topics/other/endpoints", key, shown).refused(400, "mask")
	s.do("POST", "/v2/topics/g/endpoints", key, shown).want(200)
	s.do("POST", "/v2/publish/g", key, "")
	wantCredentials()

	put := func(id, url, token string, more ...string) *response {
		return s.do("POST", "/v2/schedules/"+url, key, "", append(more, "Upstash-Cron: "+rarely, "Upstash-Schedule-Id: "+id,
			"Upstash-Callback: "+callback.url, "Upstash-Callback-Forward-Authorization: "+token)...)
	}
	put("job", full, "Bearer t").want(200)
	put("other", masked, "Bearer t").refused(400, "mask")
	put("job", masked, "***").want(200)
	put("job", masked, "***", "Upstash-Forward-Authorization: ***").want(200)
	s.do("POST", "/v1/schedules/job/run", key, "").want(202)
	wantCredentials()
	must.Equal(t, "the callback's credentials", callback.next(t).header.Get("Authorization"), "Bearer t")
}
