package sources

import (
	"fmt"
	"slices"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/must"
)

func TestRequestsOfSourcesKeepTheirTraces(t *testing.T) {
	t.Parallel()
	db, b, in := newDatabase(t), newBroker(t, nil), newInbox(t)
	b.addStream()
	n := startNode(t)
	n.addApp("acme", in)
	n.Kill()
	n.Env = []string{"OTEL_EXPORTER_OTLP_ENDPOINT=" + cmdtest.RefusingURL(), "OTEL_TRACES_SAMPLER=parentbased_always_off"}
	must.NoError(t, n.Start(t.Context(), sourceAt(db.Address), b.source()))

	trace := func(number int) string { return fmt.Sprintf("00-%032x-00f067aa0ba902b7-01", number) }
	message := func(n int) string { return fmt.Sprintf(`{"eventType":"paid","payload":{"n":%d}}`, n) }
	db.exec(fmt.Sprintf(`INSERT INTO harepost_outbox (app, request, traceparent) VALUES (NULL, '%s', '%s'), ('acme', '%s', '%s'), (NULL, '%s', 'wrong')`,
		in.send(1), trace(1), message(1), trace(2), in.send(2)))
	b.publish("hooks.a", `{"app":"acme","traceparent":"`+trace(3)+`","request":`+message(2)+`}`)
	must.NoError(t, b.conn.PublishMsg(&nats.Msg{Subject: "hooks.a", Data: []byte(envelope(in.send(3))), Header: nats.Header{"traceparent": {trace(4)}}}))
	in.await(t, 5)

	// A table without the column works too.
	n.Kill()
	db.exec(`ALTER TABLE harepost_outbox DROP COLUMN traceparent;` + insert("", in.send(4, `,"traceparent":"`+trace(5)+`"`)))
	must.NoError(t, n.Start(t.Context(), sourceAt(db.Address)))
	until(t, "the last row arrives", func() (bool, any) { return in.counts()["4"] > 0, in.counts() })

	var traces []string
	for summary, err := range n.api.Deliveries(t.Context(), client.Filter{}) {
		must.NoError(t, err)
		d, err := n.api.Delivery(t.Context(), summary.QueueID)
		must.NoError(t, err)
		traces = append(traces, d.Traceparent[:min(len(d.Traceparent), 35)])
	}
	slices.Sort(traces)
	must.Equal(t, "the traces", traces, []string{"", trace(1)[:35], trace(2)[:35], trace(3)[:35], trace(4)[:35], trace(5)[:35]})
}
