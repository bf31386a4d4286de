package load

import (
	"encoding/json"
	"regexp"
	"strings"
	"testing"
)

// Keys must be spread like the keys of real clients, and differ between sends, uses and runs.
func TestKeysAndEventIDsAreRandomUUIDs(t *testing.T) {
	const sends = 500
	uuid := regexp.MustCompile(`^[0-9a-f]{8}-[0-9a-f]{4}-4[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}$`)
	seen := map[string]bool{}
	check := func(o Options, find func(header, key, eventID string) string) {
		t.Helper()
		o.URL, o.Targets = "http://127.0.0.1:9", []string{"http://a/"}
		w, last, ascending := writerOf(t, o), "", 0
		for n := range uint32(sends) {
			raw, _, _ := w.write(nil, n, 1, 99, 0)
			r, body := requestOf(t, raw)
			var fields struct {
				Key     string `json:"idempotency_key"`
				EventID string `json:"eventId"`
			}
			err := json.Unmarshal(body, &fields)
			id := find(r.Header.Get("Idempotency-Key"), fields.Key, fields.EventID)
			if err != nil || !uuid.MatchString(id) || seen[id] {
				t.Fatalf("%q is not a new UUID: %v\n%s", id, err, raw)
			}
			if id > last {
				ascending++
			}
			seen[id], last = true, id
		}
		if ascending < sends*4/10 || ascending > sends*6/10 {
			t.Errorf("%d of %d are above their predecessor, want about half", ascending, sends)
		}
	}
	check(Options{Run: 1, Idempotent: true}, func(_, key, _ string) string { return key })
	messages := Options{Run: 3, Applications: 5, EventIDs: true}
	check(messages, func(header, _, _ string) string { return strings.TrimPrefix(header, "auto_") })
	check(messages, func(_, _, eventID string) string { return eventID })
}
