package model

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"net/url"
	"slices"
	"strings"
	"time"
)

const (
	appPath      = "/api/v1/app/{app}"
	endpointPath = appPath + "/endpoint/{endpoint}"
)

// ids lists all objects that were ever created, by the element that precedes their id in a path.
type ids map[string][]string

func (all ids) add(kind string, added ...string) {
	for _, id := range added {
		if id != "" { // its creation was refused
			all[kind] = append(all[kind], id)
		}
	}
}

// A company is an account.
type company struct {
	key string
	ids ids
}

// A customer is an application.
type customer struct {
	company *company
	ids     ids
	isQuiet bool // it gets no more messages
}

// pickID returns the id of an object of the customer or its company, or "" if there is none.
func (c *customer) pickID(rng *rand.Rand, kind string) string {
	choices := slices.Concat(c.ids[kind], c.company.ids[kind])
	if len(choices) == 0 {
		return ""
	}
	return oneOf(rng, choices...)
}

// kindOf has the elements of paths that are another name for a kind in ids.
var kindOf = map[string]string{"replays": "jobs", "poller": "polling-endpoint", "destination": "polling-endpoint"}

// path fills the parameters of a route with ids.
func (c *customer) path(rng *rand.Rand, route string) string {
	elements := strings.Split(route, "/")
	for i, element := range elements {
		if !strings.HasPrefix(element, "{") {
			continue
		}
		kind := cmp.Or(kindOf[elements[i-1]], elements[i-1])
		if elements[i-2] == "operational-webhook" {
			kind = elements[i-2]
		}
		elements[i] = cmp.Or(c.pickID(rng, kind), "none")
	}
	return strings.Join(elements, "/")
}

// populate adds a second company and several customers, and adopts the ledger's application.
func (o *oldWorld) populate(rng *rand.Rand) {
	other := decode[created](o.world, o.call("POST", "/v1/accounts", object{"name": "other"}, 201))
	first, second := o.addCompany(o.key, o.accountID), o.addCompany(other.Key, other.AccountID)
	o.addCustomerOf(first, deadHost, rng)
	o.addCustomerOf(second, oneOf(rng, o.hosts...).name, rng)
	o.requireEveryRoute(rng, o.addCustomerOf(second, goodHost, rng))

	shop := &customer{company: first, ids: ids{"app": {"shop"}}}
	for _, e := range o.endpoints {
		shop.ids.add("endpoint", e.id)
	}
	for _, m := range o.messages {
		shop.ids.add("msg", m.id)
	}
	for _, d := range o.entries {
		first.ids.add("deliveries", d.id)
	}
	o.customers = append(o.customers, shop)
}

// addCompany gives an account one object of each kind that a route can name.
func (o *oldWorld) addCompany(key, accountID string) *company {
	c := &company{key: key, ids: ids{
		"accounts": {accountID}, "queues": {"jobs"}, "domains": {"example.com"}, "credentials": {"partner"},
		"destinations": {deadHost}, "event-type": {"aged"},
	}}
	post := func(path string, body object) created { return o.write(c, "POST", path, body) }
	send := object{"target": "https://" + deadHost, "body": "first", "delivery": object{"max_attempts": 2}}
	client := object{"token_url": "https://" + goodHost, "client_id": "a", "client_secret": "b"}
	post("/v1/queues", object{"name": "jobs"})
	post("/v1/domains", object{"domain": "example.com"})
	post("/api/v1/event-type", object{"name": "aged", "description": "aged"})
	o.write(c, "PUT", "/v1/credentials/partner", object{"origins": []string{"https://partner.example.com"}, "oauth": client})
	o.write(c, "PUT", "/v1/signature-format", object{"preset": "github"})
	c.ids.add("deliveries", post("/v1/send", send).QueueID)
	c.ids.add("schedules", post("/v1/schedules", object{"cron": "0 */6 * * *", "send": send}).ID)
	c.ids.add("jobs", post("/v1/dead-letters/replay", object{"filter": object{}}).JobID)
	c.ids.add("operational-webhook", post("/api/v1/operational-webhook/endpoint", object{"url": "https://" + operationalHost}).ID)

	inbox := post("/api/v1/inbox", object{"name": "inbox", "provider": "none"})
	address, err := url.Parse(inbox.URL)
	o.must(err)
	c.ids.add("inbox", inbox.ID)
	c.ids.add("in", strings.TrimPrefix(address.Path, "/in/"))
	post("/api/v1/app/"+inbox.ID+"/endpoint", object{"url": "https://" + deadHost})
	o.companies = append(o.companies, c)
	return c
}

func (o *oldWorld) addCustomer(rng *rand.Rand) {
	o.addCustomerOf(oneOf(rng, o.companies...), oneOf(rng, deadHost, oneOf(rng, o.hosts...).name), rng)
}

// addCustomerOf adds an application with an endpoint at a host, a polling endpoint and a message.
func (o *oldWorld) addCustomerOf(of *company, host string, rng *rand.Rand) *customer {
	c := &customer{company: of, ids: ids{"consumer": {"worker"}}}
	post := func(route string, body object) string { return o.write(of, "POST", c.path(rng, route), body).ID }
	c.ids.add("app", post("/api/v1/app", object{"name": fmt.Sprint("customer", len(o.customers))}))
	c.ids.add("endpoint", post(appPath+"/endpoint", object{"url": "https://" + host}))
	c.ids.add("polling-endpoint", post(appPath+"/endpoint", object{"polling": true}))
	c.ids.add("background-task", post(endpointPath+"/recover", object{"since": o.server.engine.Now().Add(-time.Hour)}))
	o.createMessage(c, rng)
	o.pass(10 * time.Millisecond)
	attempts := o.request(of.key, "GET", c.path(rng, appPath+"/attempt/msg/{msg}"), nil)
	for _, attempt := range decode[struct {
		Data []created `json:"data"`
	}](o.world, attempts.Body()).Data {
		c.ids.add("attempt", attempt.ID)
	}
	o.customers = append(o.customers, c)
	return c
}

func (o *oldWorld) pickCustomer(rng *rand.Rand) *customer { return oneOf(rng, o.customers...) }

func (o *oldWorld) goQuiet(rng *rand.Rand) { o.pickCustomer(rng).isQuiet = true }

func (o *oldWorld) createMessages(rng *rand.Rand) {
	for _, c := range o.customers {
		if !c.isQuiet && rng.IntN(2) == 0 {
			o.createMessage(c, rng)
		}
	}
}

func (o *oldWorld) createMessage(c *customer, rng *rand.Rand) {
	body := object{"eventType": "aged", "eventId": fmt.Sprint("event", len(o.journal)), "payload": object{"a": 1}}
	c.ids.add("msg", o.write(c.company, "POST", c.path(rng, appPath+"/msg"), body).ID)
}

func (o *oldWorld) send(rng *rand.Rand) {
	c, h := oneOf(rng, o.companies...), oneOf(rng, o.hosts...)
	body := oneOf(rng, object{}, object{"queue": "jobs"}, object{"ordering_key": "customer"}, object{"delay_ms": hours(7).Milliseconds()})
	body["target"], body["body"], body["delivery"] = h.url(), "old", object{"max_attempts": oneOf(rng, 1, 3, 10)}
	c.ids.add("destinations", h.name)
	for range oneOf(rng, 1, 1, 12) {
		c.ids.add("deliveries", o.write(c, "POST", "/v1/send", body).QueueID)
	}
}

// deleteSomething deletes an endpoint, an application or the second company. Their ids are still read.
func (o *oldWorld) deleteSomething(rng *rand.Rand) {
	c := o.pickCustomer(rng)
	if c.company != o.companies[0] && rng.IntN(4) == 0 {
		o.write(&company{key: adminToken}, "DELETE", c.path(rng, "/v1/accounts/{id}"), nil)
		return
	}
	o.write(c.company, "DELETE", c.path(rng, oneOf(rng, appPath, appPath, endpointPath, appPath+"/destination/{endpoint}")), nil)
}

// operate makes a request about an object that may have been dropped.
func (o *oldWorld) operate(rng *rand.Rand) {
	type operation struct {
		method, route string
		body          object
	}
	c, period := o.pickCustomer(rng), object{"since": o.server.engine.Now().Add(-10 * day)}
	op := oneOf(rng, []operation{
		{"POST", appPath + "/msg/{msg}/endpoint/{endpoint}/resend", nil},
		{"DELETE", appPath + "/msg/{msg}/content", nil},
		{"POST", endpointPath + "/recover", period},
		{"POST", endpointPath + "/replay-missing", period},
		{"PATCH", endpointPath, object{"disabled": rng.IntN(2) == 0}},
		{"PATCH", endpointPath, object{"url": oneOf(rng, o.hosts...).url()}},
		{"PUT", endpointPath + "/order", object{"ordered": rng.IntN(4) > 0}},
		{"POST", endpointPath + "/order/skip", object{}},
		{"POST", "/v1/deliveries/{id}/replay", nil},
		{"POST", "/v1/deliveries/{id}/cancel", nil},
		{"POST", "/v1/dead-letters/replay", object{"filter": object{}}},
		{"POST", "/v1/destinations/{host}/" + oneOf(rng, "pause", "resume"), nil},
		{"POST", "/in/{token}", object{"a": 1}},
	}...)
	o.write(c.company, op.method, c.path(rng, op.route), op.body)
}
