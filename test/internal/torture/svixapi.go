//go:build linux

package torture

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
)

// A svixAPI calls /api/v1 of one node, which package client does not cover.
type svixAPI struct {
	http *http.Client
	url  string
	key  string
}

// A svixObject is an application, an endpoint, a message or an attempt.
type svixObject struct {
	ID string `json:"id"`
}

// A svixError is a response other than a success.
type svixError struct {
	request string
	status  int
	body    []byte
}

func (e *svixError) Error() string { return fmt.Sprintf("%s: %d %s", e.request, e.status, e.body) }

// call makes one request, and decodes the response into out unless that is nil.
func (a svixAPI) call(ctx context.Context, method, path, idempotencyKey, body string, out any) error {
	req, err := http.NewRequestWithContext(ctx, method, a.url+"/api/v1"+path, strings.NewReader(body))
	if err != nil {
		return err
	}
	req.Header.Set("Authorization", "Bearer "+a.key)
	req.Header.Set("Content-Type", "application/json")
	if idempotencyKey != "" {
		req.Header.Set("Idempotency-Key", idempotencyKey)
	}
	resp, err := a.http.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	switch {
	case err != nil:
		return err
	case resp.StatusCode >= http.StatusMultipleChoices:
		return &svixError{method + " " + path, resp.StatusCode, text}
	case out == nil:
		return nil
	}
	return json.Unmarshal(text, out)
}

// list returns the ids on all pages of a list. Its path must have a query.
func (a svixAPI) list(ctx context.Context, path string) (ids []string, err error) {
	for iterator := ""; ; {
		var page struct {
			Data     []svixObject `json:"data"`
			Iterator string       `json:"iterator"`
			Done     bool         `json:"done"`
		}
		if err := a.call(ctx, http.MethodGet, path+"&limit=250&iterator="+iterator, "", "", &page); err != nil {
			return nil, err
		}
		for _, object := range page.Data {
			ids = append(ids, object.ID)
		}
		if page.Done {
			return ids, nil
		}
		iterator = page.Iterator
	}
}
