package load

import (
	"bytes"
	"context"
	"strconv"

	"github.com/harepost/harepost/bench/internal/mark"
)

// appendMessageHead appends the headers of a message or of a batch of them, up to the content length.
// Like Svix's libraries, it adds an idempotency key.
func (w *requestWriter) appendMessageHead(b []byte, m mark.Mark) []byte {
	if w.options.Batch > 0 {
		b = append(b, "POST /api/v1/msg/batch"...)
	} else {
		b = w.appendApplication(append(b, "POST /api/v1/app/"...), m.Sequence)
		b = strconv.AppendBool(append(b, "/msg?with_content="...), w.options.WithContent)
	}
	b = append(b, " HTTP/1.1\r\nIdempotency-Key: auto_"...)
	b = appendUUID(b, m, forKey)
	head := w.heads[0]
	return append(b, head[bytes.IndexByte(head, '\r'):]...)
}

// appendApplication appends the uid of a message's application, which is pseudo-random.
func (w *requestWriter) appendApplication(b []byte, sequence uint32) []byte {
	if w.zipf != nil {
		return strconv.AppendInt(append(b, w.zipf.Prefix...), int64(w.zipf.application(sequence)), 10)
	}
	return strconv.AppendInt(append(b, "customer-"...), int64(fraction(sequence)*float64(w.options.Applications)), 10)
}

// appendMessageBatch appends count messages, numbered from m, and returns the bytes of their payloads.
func (w *requestWriter) appendMessageBatch(b []byte, m mark.Mark, count int) (_ []byte, payload int) {
	b = append(b, `{"messages":[`...)
	for range count {
		size := w.options.Payload.of(m.Sequence)
		b = append(w.appendApplication(append(b, `{"app":"`...), m.Sequence), `",`...)
		b = append(w.appendMessageFields(b, m, size), ',')
		payload += size
		m.Sequence++
	}
	return append(b[:len(b)-1], "]}"...), payload
}

// appendMessageBody appends a message with a payload of the given size.
func (w *requestWriter) appendMessageBody(b []byte, m mark.Mark, size int) []byte {
	return w.appendMessageFields(append(b, '{'), m, size)
}

// appendMessageFields is appendMessageBody without the opening brace.
func (w *requestWriter) appendMessageFields(b []byte, m mark.Mark, size int) []byte {
	b = append(b, `"eventType":"order.paid",`...)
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
