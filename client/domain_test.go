package client_test

import (
	"errors"
	"reflect"
	"testing"

	"github.com/harepost/harepost/client"
)

func TestDomains(t *testing.T) {
	const pending = `{"domain":"your-app.com","status":"pending","record":{"type":"TXT","name":"_harepost-challenge.your-app.com","value":"harepost-verify=abc123"}`
	s := serve(t,
		response{201, "", pending + `}`},
		response{409, "", pending + `,"error":"not found","detail":"no TXT record there yet"}`},
		response{200, "", `{"domain":"your-app.com","status":"verified","verified_at":"2026-06-10T14:30:00Z"}`},
		response{200, "", `{"data":[{"domain":"your-app.com","status":"verified","created_at":"2026-06-10T14:22:10Z","verified_at":"2026-06-10T14:30:00Z"},{"domain":"b.org","status":"pending","created_at":"2026-06-10T14:22:10Z","verified_at":null}]}`},
		response{200, "", pending + `}`},
		response{204, "", ``})
	c := s.client(client.Options{})
	waiting := client.Domain{Domain: "your-app.com", Status: "pending",
		Record: &client.Record{Type: "TXT", Name: "_harepost-challenge.your-app.com", Value: "harepost-verify=abc123"}}
	verifiedAt, created := at("2026-06-10T14:30:00Z"), at("2026-06-10T14:22:10Z")

	d, err := c.AddDomain(t.Context(), "your-app.com")
	same(t, d, err, waiting)
	_, err = c.VerifyDomain(t.Context(), "your-app.com")
	e, ok := errors.AsType[*client.Error](err)
	if !ok || e.Status != 409 || e.Message != "not found" || e.Detail != "no TXT record there yet" {
		t.Fatalf("verify: %v", err)
	}
	if d, ok := e.PendingDomain(); !ok || !reflect.DeepEqual(d, waiting) {
		t.Errorf("pending domain %+v (%t)", d, ok)
	}
	d, err = c.VerifyDomain(t.Context(), "your-app.com")
	same(t, d, err, client.Domain{Domain: "your-app.com", Status: "verified", VerifiedAt: &verifiedAt})
	list, err := c.Domains(t.Context())
	same(t, list, err, []client.Domain{
		{Domain: "your-app.com", Status: "verified", CreatedAt: created, VerifiedAt: &verifiedAt},
		{Domain: "b.org", Status: "pending", CreatedAt: created},
	})
	d, err = c.Domain(t.Context(), "your-app.com")
	same(t, d, err, waiting)
	if err := c.DeleteDomain(t.Context(), "your-app.com"); err != nil {
		t.Fatal(err)
	}
	body := `{"domain":"your-app.com"}`
	s.wants(
		request{"POST /v1/domains", key, body},
		request{"POST /v1/domains/verify", key, body},
		request{"POST /v1/domains/verify", key, body},
		request{"GET /v1/domains", key, ""},
		request{"GET /v1/domains/your-app.com", key, ""},
		request{"DELETE /v1/domains/your-app.com", key, ""})
}
