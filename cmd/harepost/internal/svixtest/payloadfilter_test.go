package svixtest

import (
	"net/url"
	"strings"
	"testing"

	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/test/svixuser"
)

const (
	wrongText   = `"email": "Jane@example.com"` // as the console shows it
	wrongFilter = `{"payload":"\"email\": \"Jane@example.com\""}`
)

var wrongQuery = "payload=" + url.QueryEscape(wrongText)

func awaitJob(v1 svixuser.Resource, started svixuser.Response) (job svixuser.Response) {
	svixuser.WaitFor(v1.T, "the job to end", func() bool {
		job = v1.Read("/v1/jobs/" + started.Is(202).Text("job_id"))
		return job.Text("status") == "done"
	})
	return job
}

func TestPayloadFilterSelectsForEveryListAndJob(t *testing.T) {
	for name, flags := range map[string][]string{"clear": nil, "encrypted": {svixuser.EncryptionFlag(t)}} {
		t.Run(name, func(t *testing.T) {
			s, _ := serve(t, append(flags, svixuser.Retries("10h"))...)
			org := s.newAccount()
			v1, target := org.Root(), svixuser.NewReceiver(t, 410).URL
			app, ep, _ := svixuser.Subscribe(org, 500)
			app.NewEndpoint(svixuser.NewReceiver(t, 500).URL)
			for _, email := range []string{"jane@example.com", "john@example.com"} {
				for _, padding := range []int{0, 100_000} { // inside the row; apart, and compressed if encrypted
					v1.Post("/v1/send", `{"target":%q,"delay_ms":3600000,"body":{"pad":%q,"email":%q}}`, target, strings.Repeat("x", padding), email).Is(202)
				}
				app.Post("/msg", `{"eventType":"a","payload":{"email":%q}}`, email).Is(202)
			}
			ep.AwaitAttempts(2)
			v1.Read("/v1/deliveries?" + wrongQuery).Count(4)
			s.restart()
			v1.Read("/v1/deliveries?" + wrongQuery).Count(4)
			other, otherEndpoint, _ := svixuser.Subscribe(s.newAccount(), 200)
			other.Post("/msg", `{"eventType":"a","payload":{"email":"jane@example.com"}}`).Is(202)
			otherEndpoint.AwaitAttempts(1)
			v1.Admin().Read("/v1/deliveries?account_id=all&" + wrongQuery).Count(5)
			v1.Read("/v1/deliveries?status=queued&" + wrongQuery).Count(2)
			v1.Read("/v1/deliveries?payload=nobody").Count(0).Has(`{"next_cursor":null}`)

			queued := strings.Replace(wrongFilter, "{", `{"status":"queued",`, 1)
			awaitJob(v1, v1.Post("/v1/deliveries/change", `{"filter":%s,"change":{"delay_ms":0}}`, queued)).Has(`{"matched":2,"done":2}`)
			awaitDead := func(n int) {
				svixuser.WaitFor(t, "the dead letters", func() bool { return len(v1.Read("/v1/dead-letters").Items()) == n })
			}
			awaitDead(2)
			awaitJob(v1, v1.Post("/v1/deliveries/cancel", `{"filter":%s}`, wrongFilter)).Has(`{"matched":2,"done":2}`)
			v1.Read("/v1/deliveries?status=pending").Count(4)
			awaitJob(v1, v1.Post("/v1/deliveries/change", `{"filter":{"status":"queued"},"change":{"delay_ms":0}}`))
			awaitDead(4)
			v1.Read("/v1/dead-letters?" + wrongQuery).Count(2)
			v1.Read("/v1/failures?" + wrongQuery).Only().Has(`{"dead_letters":2}`).Field("filter").Has(wrongFilter)
			awaitJob(v1, v1.Post("/v1/dead-letters/replay", `{"filter":%s}`, wrongFilter)).Has(`{"matched":2,"done":2}`)
			awaitDead(4)
			purge := awaitJob(v1, v1.Delete("/v1/dead-letters?"+wrongQuery)).Has(`{"matched":2,"done":2}`)
			v1.Read("/v1/dead-letters?payload=john@").Count(2)

			s.restart()
			v1.Read("/v1/jobs/" + purge.Text("job_id")).Field("filter").Has(wrongFilter)
			s.stopAndCheck()
			if flags != nil {
				must.Equal(t, "whether the text is on disk", svixuser.OnDisk(t, s.dir, "Jane@example.com"), false)
			}
		})
	}
}

func TestPayloadFilterRevealsNothingThatIsHidden(t *testing.T) {
	s, _ := serve(t, svixuser.Retries("10h"))
	org := s.newAccount()
	v1, body := org.Root(), `{"email":"jane@example.com"}`
	v1.Do("POST", "/v2/publish/"+svixuser.NewReceiver(t, 200).URL, body, "Upstash-Redact-Fields", "body").Is(200)
	for _, erase := range []func(app, message svixuser.Resource){
		func(_, message svixuser.Resource) { message.Delete("/content").Is(204) },
		func(app, _ svixuser.Resource) { app.Delete("").Is(204) },
	} {
		app, ep, _ := svixuser.Subscribe(org, 500)
		message := app.Child("/msg", app.Post("/msg", `{"eventType":"a","payload":%s}`, body).Is(202).Text("id"))
		ep.AwaitAttempts(1)
		v1.Read("/v1/deliveries?" + wrongQuery).Count(1)
		erase(app, message)
		v1.Read("/v1/deliveries?" + wrongQuery).Count(0)
	}

	blind := v1.As(v1.Post("/v1/keys", `{"payloads":false}`).Is(201).Text("api_key"))
	for _, refused := range []svixuser.Response{
		blind.Get("/v1/deliveries?" + wrongQuery), blind.Get("/v1/dead-letters?" + wrongQuery), blind.Get("/v1/failures?" + wrongQuery),
		blind.Post("/v1/deliveries/cancel", `{"filter":%s,"dry_run":true}`, wrongFilter),
		blind.Post("/v1/deliveries/change", `{"filter":%s,"change":{"delay_ms":0},"dry_run":true}`, wrongFilter),
		blind.Post("/v1/dead-letters/replay", `{"filter":%s}`, wrongFilter), blind.Delete("/v1/dead-letters?dry_run=true&" + wrongQuery),
	} {
		refused.Is(403).Mentions("leave out the filter payload")
	}
	job := awaitJob(v1, v1.Post("/v1/dead-letters/replay", `{"filter":%s}`, wrongFilter))
	blind.Read("/v1/jobs/" + job.Text("job_id")).Field("filter").Has(`{"payload":"***"}`)
	for _, shown := range []svixuser.Response{blind.Read("/v1/jobs"), blind.Read("/v1/replays"), v1.Read("/v1/audit?action=job.started")} {
		shown.Mentions("payload").Require(!strings.Contains(shown.Body, "Jane"), "the text is shown")
	}
	must.Equal(t, "whether the text is in the log", strings.Contains(s.logs.Tail(1000), "Jane"), false)

	v1.Get("/v1/deliveries?payload=" + strings.Repeat("x", 257)).Is(400).Mentions("at most 256 bytes")
	v1.Get("/v1/deliveries?payload=%ff").Is(400).Mentions("UTF-8")
}

func TestPayloadSearchIsBoundedAndAJobReadsAll(t *testing.T) {
	s, _ := serve(t)
	v1, target := s.newAccount().Root(), svixuser.NewReceiver(t, 200).URL
	for _, email := range append([]string{"jane@example.com"}, make([]string, 40)...) {
		v1.Post("/v1/send", `{"target":%q,"delay_ms":3600000,"body":{"pad":%q,"email":%q}}`, target, strings.Repeat("x", 250_000), email).Is(202)
	}
	first := v1.Read("/v1/deliveries?" + wrongQuery).Count(0)
	first.Time("searched_until")
	v1.Read("/v1/deliveries?" + wrongQuery + "&cursor=" + first.Text("next_cursor")).Count(1).Has(`{"next_cursor":null}`)
	v1.Post("/v1/deliveries/cancel", `{"filter":%s,"dry_run":true}`, wrongFilter).Has(`{"matched":1}`)
	awaitJob(v1, v1.Post("/v1/deliveries/cancel", `{"filter":%s}`, wrongFilter)).Has(`{"matched":1,"done":1}`)
}

func TestRecoveryLeavesOutWhatWasCanceled(t *testing.T) {
	s, _ := serve(t, svixuser.Retries("10h"))
	org := s.newAccount()
	v1 := org.Root()
	app, ep, _ := svixuser.Subscribe(org, 500)
	wrong := app.Child("/msg", app.Post("/msg", `{"eventType":"a","payload":{"email":"jane@example.com"}}`).Is(202).Text("id"))
	app.Send("a")
	ep.AwaitAttempts(2)
	awaitJob(v1, v1.Post("/v1/deliveries/cancel", `{"filter":%s}`, wrongFilter)).Has(`{"done":1}`)
	s.countTask(ep, "/recover", "").Has(`{"count":1}`)
	s.countTask(ep, "/bulk-replay", `,"status":2`).Has(`{"count":0}`)
	s.countTask(ep, "/bulk-replay", "").Has(`{"count":1}`)
	s.countTask(ep, "/bulk-replay", `,"status":4`).Has(`{"count":1}`)
	wrong.Resend(ep)
	wrong.AwaitAttempts(3)
	s.countTask(ep, "/recover", "").Has(`{"count":2}`)
}

func TestFilterRefusesAWildcard(t *testing.T) {
	s, _ := serve(t)
	s.newAccount().Root().Post("/v1/deliveries/cancel", `{"filter":{"event_type":"order.*"}}`).Is(400).Mentions("only a subscription")
}
