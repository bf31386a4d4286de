package load

import (
	"bytes"
	"context"
	"strconv"

	"github.com/harepost/harepost/bench/internal/mark"
)

// appendMessageHead appends the headers of a message to a pseudo-random application, up to the
// content length. Like Svix's libraries, it adds an idempotency key.
func (w *requestWriter) appendMessageHead(b []byte, m mark.Mark) []byte {
	b = append(b, "POST /api/v1/app/"...)
	if w.zipf != nil {
		b = strconv.AppendInt(append(b, w.zipf.Prefix...), int64(w.zipf.application(m.Sequence)), 10)
	} else {
		b = strconv.AppendInt(append(b, "customer-"...), int64(fraction(m.Sequence)*float64(w.options.Applications)), 10)
	}
	b = strconv.AppendBool(append(b, "/msg?with_content="...), w.options.WithContent)
	b = append(b, " HTTP/1.1\r\nIdempotency-Key: auto_"...)
	b = appendUUID(b, m, forKey)
	head := w.heads[0]
	return append(b, head[bytes.IndexByte(head, '\r'):]...)
}

// appendMessageBody appends a message with a payload of the given size.
func (w *requestWriter) appendMessageBody(b []byte, m mark.Mark, size int) []byte {
	b = append(b, `{"eventType":"order.paid",`...)
	if w.options.EventIDs {
		b = append(appendUUID(append(b, `"eventId":"`...), m, forEventID), `",`...)
	}
	return append(mark.AppendPayload(append(b, `"payload":`...), size, m), '}')
}

// ApplicationUID returns the uid of one of the applications of CreateApplications.
func ApplicationUID(i int) string { return "customer-" + strconv.Itoa(i) }

// CreateApplications creates the applications that [Options.Applications] needs, each with one
// endpoint for each target.
func CreateApplications(ctx context.Context, url, key string, count int, targets []string) error {
	api, err := NewSvixAPI(url, key, "")
	if err != nil {
		return err
	}
	defer api.Close()
	_, err = ForEach(ctx, 0, count, func(ctx context.Context, i int) error { return api.Create(ctx, ApplicationUID(i), targets) })
	return err
}
