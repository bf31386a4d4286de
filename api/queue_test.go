package api

import (
	"strings"
	"testing"
	"time"
)

// queues provokes the responses of /v1/queues.
func (r *tour) queues(s *testServer, key string) {
	const one = "/v1/queues/{name}"
	r.ask(s, 201, "POST", "/v1/queues", "", key, `{"name":"mail"}`)
	r.ask(s, 200, "POST", "/v1/queues", "", key, `{"name":"mail","parallelism":2}`)
	r.ask(s, 200, "PATCH", one, "mail", key, `{"parallelism":3}`)
	r.ask(s, 200, "POST", one+"/resume", "mail", key, "")
	r.ask(s, 200, "POST", one+"/pause", "mail", key, "")
	r.ask(s, 202, "POST", "/v1/send", "", key, `{"target":"http://localhost:19999/","queue":"mail"}`)
	r.ask(s, 200, "GET", one, "mail", key, "")
	r.ask(s, 200, "GET", "/v1/queues", "", key, "")
	r.ask(s, 409, "DELETE", one, "mail", key, "")
	r.ask(s, 200, "DELETE", one+"?cancel=true", "mail", key, "")
}

func TestQueueShowsItsLagAndWhyDeliveriesWait(t *testing.T) {
	t.Parallel()
	s, key := startDev(t)
	send := func(more string) string {
		return s.do("POST", "/v1/send", key, `{"target":"http://localhost:19999/","queue":"mail"`+more+`}`).want(202)["queue_id"].(string)
	}
	first, second := send(`,"delay_ms":3600000,"flow_key":"shop"`), send("")
	s.do("GET", "/v1/queues/mail", key, "").wantParts(200, `"parallelism":1,"paused":false,"lag":2,"active":1`)
	s.do("GET", "/v1/stats", key, "").wantParts(200, `"pending":2`)
	s.do("GET", "/v1/deliveries/"+first, key, "").wantParts(200, `"queue":"mail"`, `"waiting_for":"due"`)
	s.do("GET", "/v1/deliveries/"+second, key, "").wantParts(200, `"waiting_for":"queue"`, `"held_by":"queue"`)
	s.do("GET", "/v1/search?q=MAI", key, "").wantParts(200, `"kind":"queue","id":"mail"`)
	s.do("POST", "/v1/queues/mail/pause", key, "").wantParts(200, `"paused":true`)
	s.do("PATCH", "/v1/queues/mail", key, `{"parallelism":5}`).wantParts(200, `"name":"mail","parallelism":5,"paused":true,"lag":2,"active":1`)
	for _, id := range []string{first, second} {
		s.do("GET", "/v1/deliveries/"+id, key, "").wantParts(200, `"waiting_for":"paused"`, `"held_by":"queue"`)
	}

	other := s.account()
	s.do("GET", "/v1/queues", other, "").wantParts(200, `"data":[]`)
	s.do("DELETE", "/v1/queues/mail?cancel=true", other, "").refused(404)
	s.do("DELETE", "/v1/queues/mail", key, "").refused(409, "not empty", "cancel=true")
	s.do("DELETE", "/v1/queues/mail?cancel=true", key, "").wantParts(200, `"canceled":2`)
	s.do("GET", "/v1/deliveries/"+second, key, "").wantParts(200, `"status":"canceled"`)
	for _, request := range []string{"GET ", "PATCH ", "DELETE ", "POST /pause", "POST /resume"} {
		method, verb, _ := strings.Cut(request, " ")
		s.do(method, "/v1/queues/mail"+verb, key, "{}").refused(404)
	}
}

func TestDelayedReplayCreatesItsQueueInThePresent(t *testing.T) {
	t.Parallel()
	s, key := startDev(t)
	id := s.sendOK(key, `{"target":"`+startReceiver(t, 410).url+`","queue":"mail"}`)
	s.awaitFinal(key, id)
	s.do("DELETE", "/v1/queues/mail", key, "").want(200)
	s.do("PATCH", "/v1/deliveries/"+id, key, `{"delay_ms":3600000,"replay":true}`).want(200)
	text := s.do("GET", "/v1/queues/mail", key, "").want(200)["created_at"].(string)
	if created, err := time.Parse(time.RFC3339, text); err != nil || created.After(time.Now()) {
		t.Errorf("the queue was created at %s, %v", text, err)
	}
}

func TestRunOfScheduleTakesItsTurnInQueue(t *testing.T) {
	t.Parallel()
	s, key := startDev(t)
	s.do("POST", "/v1/queues", key, `{"name":"mail","paused":true}`).want(201)
	s.do("PUT", "/v1/schedules/leap", key, `{"cron":"0 0 29 2 *","send":{"target":"http://localhost:19999/","queue":"mail"}}`).want(201)
	s.do("POST", "/v1/schedules/leap/run", key, "").want(202)
	s.do("GET", "/v1/queues/mail", key, "").wantParts(200, `"lag":1,"active":0`)
}

func TestQueueRefusesBadInput(t *testing.T) {
	t.Parallel()
	s, key := startDev(t)
	for body, word := range map[string]string{
		`{}`: "name", `{"name":"a b"}`: "a b", `{"name":".."}`: "only dots", `{"name":"` + strings.Repeat("a", 129) + `"}`: "129",
		`{"name":"a","parallelism":0}`: "1 to 100", `{"name":"a","parallelism":101}`: "101", `{"name":"a","paused":1}`: "paused",
	} {
		s.do("POST", "/v1/queues", key, body).refused(400, word)
	}
	s.do("DELETE", "/v1/queues/a?cancel=maybe", key, "").refused(400, "cancel")
	for members, word := range map[string]string{`"queue":""`: "1 to 128", `"queue":"a/b"`: "a/b", `"queue":"a","ordering_key":"k"`: "ordering_key"} {
		s.do("POST", "/v1/send", key, `{"target":"http://localhost:19999/",`+members+`}`).refused(400, "queue", word)
	}
	s.do("GET", "/v1/queues", key, "").wantParts(200, `"data":[]`)
}
