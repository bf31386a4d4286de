package sendreq

import (
	"slices"

	"github.com/harepost/harepost/api/internal/jsondec"
	"github.com/harepost/harepost/api/internal/problem"
)

// moveIntoPolicy moves the members that a delivery shows at its top to where a send has them.
func moveIntoPolicy(o jsondec.Members) {
	policy := jsondec.ParseMembers(o["delivery"])
	if policy["max_attempts"] != nil { // the caller has added it
		delete(o, "attempts_source")
	}
	for _, name := range []string{"max_attempts", "attempts_source", "timeout_ms"} {
		if o[name] != nil && policy[name] == nil {
			policy[name] = o[name]
			o["delivery"] = policy.Text()
		}
		delete(o, name)
	}
}

// sendOfDelivery converts a delivery, as the API has shown it, to the send that makes it anew. It returns nil
// for any other body.
func (p *Parser) sendOfDelivery(body []byte) ([]byte, error) {
	d := jsondec.ParseMembers(body)
	switch {
	case d["queue_id"] == nil || d["created_at"] == nil:
		return nil, nil
	case d["body"].Kind() == 0 || d["body"].Kind() == 'n':
		if string(d["body_bytes"]) != "0" && string(d["method"]) != `"GET"` {
			return nil, problem.Missing("body", "given: a delivery shows its body only with include=payload, and only while it is kept")
		}
	}
	moveIntoPolicy(d)
	for _, field := range []string{"callback", "failure_callback"} {
		if callback := jsondec.ParseMembers(d[field]); len(callback) > 0 {
			moveIntoPolicy(callback)
			delete(callback, "deliveries")
			if headers := d[field+"_headers"]; headers != nil && callback["headers"] == nil {
				callback["headers"] = headers
			}
			d[field] = callback.Text()
		}
	}
	for _, name := range p.DeliveryMembers {
		if !slices.Contains(sendPaths, name) {
			delete(d, name)
		}
	}
	return d.Text(), nil
}
