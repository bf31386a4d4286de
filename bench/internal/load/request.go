package load

import (
	"fmt"
	"net/url"
	"strconv"

	"github.com/harepost/harepost/bench/internal/clock"
	"github.com/harepost/harepost/bench/internal/mark"
)

// A requestWriter builds requests from precomputed parts. All senders share it.
type requestWriter struct {
	options Options
	zipf    *zipf    // nil without a Population
	heads   [][]byte // headers up to the content length; per account, per target if direct, or per both to publish
	targets [][]byte // start of a send: `{"target":"…","body":`
	tail    []byte   // end of a send, after its keys
	signed  [][]byte // with Inboxes: for each payload, the headers from Host up to the content length
}

// headerSpace is the space reserved for the header in front of a body.
const headerSpace = 1 << 10

// maxVariableHeaderBytes bounds the part of a header that is not precomputed.
const maxVariableHeaderBytes = 192

func newRequestWriter(o Options) (*requestWriter, error) {
	w := &requestWriter{options: o}
	if o.Population != nil {
		w.zipf = newZipf(*o.Population)
	}
	for _, t := range o.Targets {
		w.targets = append(w.targets, []byte(`{"target":`+strconv.Quote(t)+`,"body":`))
	}
	if o.Delivery != "" {
		w.tail = append(w.tail, `,"delivery":`+o.Delivery...)
	}
	if o.Sign {
		w.tail = append(w.tail, `,"sign":true`...)
	}
	w.tail = append(w.tail, '}')
	if o.Direct {
		for _, t := range o.Targets {
			u, err := url.Parse(t)
			if err != nil {
				return nil, fmt.Errorf("bench: target: %w", err)
			}
			w.heads = append(w.heads, requestHead(u.RequestURI(), u.Host, ""))
		}
		return w, nil
	}
	u, err := url.Parse(o.URL)
	if err != nil {
		return nil, fmt.Errorf("bench: url of the system: %w", err)
	}
	if len(o.Inboxes) > 0 {
		w.signed = signPayloads(o.Payload, u.Host)
	}
	path := "/v1/send"
	if o.Batch > 0 {
		path = "/v1/send/batch"
	}
	keys := o.Keys
	if len(keys) == 0 {
		keys = []string{""}
	}
	for _, key := range keys {
		w.heads = append(w.heads, requestHead(path, u.Host, key))
	}
	for _, h := range w.heads {
		if len(h) > headerSpace-maxVariableHeaderBytes {
			return nil, fmt.Errorf("bench: the API key or URL is too long: the header has %d bytes", len(h))
		}
	}
	return w, nil
}

func requestHead(path, host, key string) []byte {
	h := "POST " + path + " HTTP/1.1\r\nHost: " + host + "\r\n"
	if key != "" {
		h += "Authorization: Bearer " + key + "\r\n"
	}
	return []byte(h + "Content-Type: application/json\r\nContent-Length: ")
}

// write builds a request in b for count sends, numbered from first. It returns the request, the
// buffer to reuse and the payload bytes. target selects the URL of a direct POST.
func (w *requestWriter) write(b []byte, first uint32, count int, due clock.Moment, target int) (request, buffer []byte, payload int) {
	if b == nil {
		b = make([]byte, 4*headerSpace)
	}
	b = b[:headerSpace]
	m := mark.Mark{Run: w.options.Run, Sequence: first, SentAt: due}
	head := w.heads[target%len(w.heads)]
	switch {
	case w.options.Direct:
		payload = w.options.Payload.of(first)
		b = mark.AppendPayload(b, payload, m)
	case w.signed != nil:
		number := first % signedPayloads
		payload = w.options.Payload.of(number)
		b = mark.AppendPayload(b, payload, mark.Mark{Sequence: number})
		head = append(w.appendInboxHead(b[:0], m), w.signed[number]...)
	case w.options.sendsMessages() && w.options.Batch > 0:
		b, payload = w.appendMessageBatch(b, m, count)
		head = w.appendMessageHead(b[:0], m)
	case w.options.sendsMessages():
		payload = w.options.Payload.of(first)
		b = w.appendMessageBody(b, m, payload)
		head = w.appendMessageHead(b[:0], m) // moved into place below
	case w.options.Batch > 0:
		// A batch belongs to one account.
		head = w.heads[int(first)/w.options.Batch%len(w.heads)]
		b = append(b, '[')
		for i := range count {
			if i > 0 {
				b = append(b, ',')
			}
			m.Sequence = first + uint32(i)
			var size int
			b, size = w.appendItem(b, m)
			payload += size
		}
		b = append(b, ']')
	default:
		head = w.heads[int(first)%len(w.heads)]
		b, payload = w.appendItem(b, m)
		if w.options.Traceparents {
			head = appendTracedHead(b[:0], head, m)
		}
	}
	length := len(b) - headerSpace
	var number [24]byte
	digits := append(strconv.AppendInt(number[:0], int64(length), 10), "\r\n\r\n"...)
	start := headerSpace - len(head) - len(digits)
	copy(b[start:], head)
	copy(b[start+len(head):], digits)
	return b[start:], b, payload
}

// appendItem appends one send. It cycles through accounts, then targets, to load all lanes equally.
func (w *requestWriter) appendItem(b []byte, m mark.Mark) ([]byte, int) {
	size := w.options.Payload.of(m.Sequence)
	b = append(b, w.targets[int(m.Sequence)/len(w.heads)%len(w.targets)]...)
	b = mark.AppendPayload(b, size, m)
	if w.options.Idempotent || w.options.Repeat > 0 {
		b = append(b, `,"idempotency_key":"`...)
		b = appendUUID(b, m, forKey)
		b = append(b, '"')
	}
	if n := w.options.OrderingKeys; n > 0 {
		b = append(b, `,"ordering_key":"key_`...)
		b = strconv.AppendUint(b, uint64(m.Sequence)%uint64(n), 10)
		b = append(b, '"')
	}
	return append(b, w.tail...), size
}
