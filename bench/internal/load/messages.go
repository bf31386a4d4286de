package load

import (
	"bytes"
	"context"
	"fmt"
	"strconv"
	"strings"
	"sync"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/bench/internal/mark"
)

// appendMessageHead appends the headers of a message to a pseudo-random application, up to the
// content length. Like Svix's libraries, it adds an idempotency key.
func (w *requestWriter) appendMessageHead(b []byte, m mark.Mark) []byte {
	b = append(b, "POST /api/v1/app/customer-"...)
	b = strconv.AppendInt(b, int64(fraction(m.Sequence)*float64(w.options.Applications)), 10)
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
// endpoint for each target. The server at url must not use TLS.
func CreateApplications(ctx context.Context, url, key string, count int, targets []string) error {
	const workers = 128 // enough to share the log's syncs
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	h := &fasthttp.HostClient{Addr: strings.TrimPrefix(url, "http://"), MaxConns: workers}
	defer h.CloseIdleConnections()
	create := func(path, body string) {
		var req fasthttp.Request
		var resp fasthttp.Response
		req.SetRequestURI(url + path)
		req.Header.SetMethod(fasthttp.MethodPost)
		req.Header.SetContentType("application/json")
		req.Header.Set(fasthttp.HeaderAuthorization, "Bearer "+key)
		req.SetBodyString(body)
		if err := h.DoTimeout(&req, &resp, ResponseWait); err != nil {
			fail(fmt.Errorf("POST %s: %w", path, err))
		} else if resp.StatusCode() != fasthttp.StatusCreated {
			fail(fmt.Errorf("POST %s: status %d: %.200s", path, resp.StatusCode(), resp.Body()))
		}
	}
	var running sync.WaitGroup
	for worker := range workers {
		running.Go(func() {
			for i := worker; i < count && ctx.Err() == nil; i += workers {
				uid := ApplicationUID(i)
				create("/api/v1/app", fmt.Sprintf(`{"name":%q,"uid":%[1]q}`, uid))
				for _, target := range targets {
					create("/api/v1/app/"+uid+"/endpoint", fmt.Sprintf(`{"url":%q}`, target))
				}
			}
		})
	}
	running.Wait()
	return context.Cause(ctx)
}
