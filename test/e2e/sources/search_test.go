package sources

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/must"
)

func TestFindTakesTheMarksOfAcceptedRefusedAndWaitingRequests(t *testing.T) {
	t.Parallel()
	db, b, in := newDatabase(t), newBroker(t, nil), newInbox(t)
	b.addStream()
	n := startNode(t)
	n.addApp("acme", in)
	other, err := n.CreateAccount(t.Context(), "other")
	must.NoError(t, err)
	n.Kill()
	n.Env = []string{"OTEL_EXPORTER_OTLP_ENDPOINT=" + cmdtest.RefusingURL()}
	must.NoError(t, n.Start(t.Context(), sourceAt(db.Address), b.source()))

	key := func(row int) string { return fmt.Sprintf("abcdef00-0000-4000-8000-%012d", row) }
	trace := func(row int) string { return fmt.Sprintf("%032x", row) }
	add := func(row int, app, request string) {
		db.exec(fmt.Sprintf(`INSERT INTO harepost_outbox (key, app, request, traceparent) VALUES ('%s', nullif('%s', ''), '%s', '00-%s-00f067aa0ba902b7-01')`,
			key(row), app, request, trace(row)))
	}
	add(1, "", in.send(1))
	add(2, "acme", `{"eventType":"paid","eventId":"ord_2","payload":{}}`)
	add(3, "gone", `{"eventType":"paid","payload":{"eventId":"inner","nul":"\u0000"},"eventId":"ord_3"}`)
	add(4, "", `{"target":"ftp://sesame/","labels":["caf\u00e9 50%"],"idempotency_key":"a\/b"}`)
	add(5, "gone", `{"eventType":"paid","eventId":"ord_2","payload":{}}`)
	add(6, "acme", `{"eventType":"paid","payload":{"a":"`+strings.Repeat("x", 2<<20)+`"},"eventId":"ord_6"}`)
	b.publish("hooks.a", `{"app":"gone","key":"streamed","request":{"eventType":"paid","eventId":"ord_7","payload":{}}}`)
	in.await(t, 2)
	until(t, "five requests are refused", func() (bool, any) {
		sources, err := n.api.Sources(t.Context())
		return err == nil && sources[0].Refused == 4 && sources[1].Refused == 1 && sources[1].Pending == 0, fmt.Sprint(sources, err)
	})

	find := func(api *client.Client, text string, o client.SearchOptions) (hits string, found client.SearchResult) {
		t.Helper()
		found, err := api.Search(t.Context(), text, o)
		must.NoError(t, err)
		for _, h := range found.Data {
			if hits += h.Kind + " by " + strings.TrimSpace(h.Match+" "+h.Request.App) + ";"; !h.Exact || h.Account.Name != "shop" {
				t.Errorf("%q finds %+v", text, h)
			}
		}
		return hits, found
	}
	for text, want := range map[string]string{
		key(1): "delivery by idempotency_key;", trace(1): "delivery by trace_id;",
		strings.ToUpper(key(2)):                   "message by source_key;",
		"00-" + trace(2) + "-00f067aa0ba902b7-01": "delivery by trace_id;",
		key(3): "source_request by source_key gone;", "ORD_3": "source_request by event_id gone;", "gone ord_3": "source_request by event_id gone;",
		trace(4): "source_request by trace_id;", "Café 50%": "source_request by label;", "a/b": "source_request by idempotency_key;",
		"ord_2": "message by event_id;source_request by event_id gone;", key(6): "source_request by source_key acme;",
		"streamed": "source_request by source_key gone;", "ord_7": "source_request by event_id gone;", "inner": "",
	} {
		got, _ := find(n.api, text, client.SearchOptions{AllAccounts: true})
		must.Equal(t, text+" finds", got, want)
	}
	n.run("find acme "+key(2), 0, "source_key", "ord_2")
	n.run("find ord_3", 0, "gone", "ord_3 of harepost_outbox is refused", "not found")
	n.run("find ord_6", 8, "the end of its row 6")
	n.run("find ord_9", 8, "Searched:", "requests of the source harepost_outbox", "sources have sent within", "Not searched:")
	n.run("find ord_3 --account-id "+other.AccountID, 8)
	n.run("find "+key(2)+" --account-id "+other.AccountID, 8)
	shop := strings.Fields(n.run("find shop --kind account", 0, "acc_"))
	account := shop[slices.IndexFunc(shop, func(word string) bool { return strings.HasPrefix(word, "acc_") })]
	n.run("find ord_3 --app acme --account-id "+account, 8)
	n.run("find "+key(6)+" --app acme --account-id "+account, 0, "too large")

	// A key cannot list refused requests, and a barred token gets no error that may quote a payload.
	hits, found := find(n.api, "ord_3", client.SearchOptions{})
	if hits != "" || !strings.Contains(fmt.Sprint(found.NotSearched), "need an operator's token") {
		t.Errorf("a key finds %+v", found)
	}
	token := strings.Fields(n.run("operator-tokens create --scope read --no-payloads", 0))[1]
	if barred := n.run("find a/b --json --admin-token "+token, 0, `"invalid target"`); barred == n.run("find a/b --json", 0, "invalid target: ") {
		t.Errorf("a barred token gets %s", barred)
	}

	n.run("accounts set --suspend "+account, 0)
	add(8, "acme", `{"eventType":"paid","eventId":"ord_8","payload":{}}`)
	n.run("find ord_8", 0, "ord_8 waits in harepost_outbox")
	db.exec(`INSERT INTO harepost_outbox (request, error) SELECT '{}', 'wrong' FROM generate_series(1, 10000)`)
	n.run("find ord_3", 8, "beyond the newest 10,000 refused")
	db.exec(`DROP TABLE harepost_outbox`)
	n.run("find ord_7", 0, "is refused", "harepost_outbox, which cannot be read")
}
