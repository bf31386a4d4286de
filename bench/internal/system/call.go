package system

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
)

// ControlClient makes the requests that are not part of the load. It keeps no idle connections,
// which would delay a server's shutdown.
var ControlClient = &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}

// call makes one request, with key as bearer token if set. It returns the response body, or an
// error unless the status is want.
func call(ctx context.Context, key, method, url string, body []byte, want int) ([]byte, error) {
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
	resp, err := ControlClient.Do(r)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	const answerLimit = 64 << 20 // a profile may be some MiB
	text, err := io.ReadAll(io.LimitReader(resp.Body, answerLimit))
	if err != nil {
		return nil, err
	}
	if resp.StatusCode != want {
		return nil, fmt.Errorf("%s %s: %s: %.200s", method, url, resp.Status, text)
	}
	return text, nil
}
