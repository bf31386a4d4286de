package bench

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
)

// control makes the requests that are not part of the load. It keeps no idle connections, which
// would delay a server's shutdown.
var control = &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}

// callAs makes one request, with key as bearer token if set. It returns the response body, or an
// error unless the status is want.
func callAs(ctx context.Context, key, method, url string, body []byte, want int) ([]byte, error) {
	r, err := http.NewRequestWithContext(ctx, method, url, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	if body != nil {
		r.Header.Set("Content-Type", "application/json")
	}
	if key != "" {
		r.Header.Set("Authorization", "Bearer "+key)
	}
	answer, err := control.Do(r)
	if err != nil {
		return nil, err
	}
	defer answer.Body.Close()
	const answerLimit = 64 << 20 // a profile may be some MiB
	text, err := io.ReadAll(io.LimitReader(answer.Body, answerLimit))
	if err != nil {
		return nil, err
	}
	if answer.StatusCode != want {
		return nil, fmt.Errorf("%s %s: %s: %.200s", method, url, answer.Status, text)
	}
	return text, nil
}
