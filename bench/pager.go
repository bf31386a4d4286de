package bench

import (
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"strings"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/bench/report"
	"github.com/harepost/harepost/client"
)

// A pager requests pages of an account's deliveries sequentially over one connection.
type pager struct {
	http *fasthttp.HostClient
	url  string
	key  string
}

// pageSize is the API's default number of deliveries per page.
const pageSize = 25

// newPager connects up front, so that the first page's latency excludes the dial.
func newPager(s *system) (*pager, error) {
	p := &pager{
		http: &fasthttp.HostClient{Addr: strings.TrimPrefix(s.url, "http://"), MaxConns: 1, MaxIdemponentCallAttempts: 1},
		url:  s.url, key: s.keys[0],
	}
	if _, _, err := p.get("/readyz"); err != nil {
		return nil, fmt.Errorf("connect for pages: %w", err)
	}
	return p, nil
}

func (p *pager) close() { p.http.CloseIdleConnections() }

// get makes one request and returns the response body and the latency.
func (p *pager) get(path string) (answer []byte, took time.Duration, err error) {
	req, resp := fasthttp.AcquireRequest(), fasthttp.AcquireResponse()
	defer fasthttp.ReleaseRequest(req)
	defer fasthttp.ReleaseResponse(resp)
	req.SetRequestURI(p.url + path)
	req.Header.Set(fasthttp.HeaderAuthorization, "Bearer "+p.key)
	began := now()
	err = p.http.DoTimeout(req, resp, answerWait)
	took = now().sub(began)
	if err == nil && resp.StatusCode() != fasthttp.StatusOK {
		err = fmt.Errorf("status %d: %.200s", resp.StatusCode(), resp.Body())
	}
	if err != nil {
		return nil, took, fmt.Errorf("GET %s: %w", path, err)
	}
	return append(answer, resp.Body()...), took, nil
}

// page requests one page and returns an error unless it is full.
func (p *pager) page(query string) (page client.Page, took time.Duration, err error) {
	path := fmt.Sprintf("/v1/deliveries?limit=%d%s", pageSize, query)
	answer, took, err := p.get(path)
	if err != nil {
		return page, took, err
	}
	if err := json.Unmarshal(answer, &page); err != nil {
		return page, took, fmt.Errorf("GET %s: %w", path, err)
	}
	if len(page.Data) != pageSize {
		return page, took, fmt.Errorf("GET %s: a page of %d deliveries, want %d", path, len(page.Data), pageSize)
	}
	return page, took, nil
}

// pages requests the same page repeatedly. It returns all latencies, and the first separately.
func (p *pager) pages(ctx context.Context, query string, times int) (all report.Distribution, first time.Duration, err error) {
	latency := newLatencyRecorder()
	for n := range times {
		_, took, err := p.page(query)
		if err != nil {
			return all, 0, err
		}
		latency.record(0, took)
		if n == 0 {
			first = took
		}
		if err := ctx.Err(); err != nil {
			return all, 0, err
		}
	}
	return latency.distribution(), first, nil
}

// cursorBefore returns the cursor of the second page of the deliveries accepted before at.
func (p *pager) cursorBefore(at time.Time) (string, error) {
	page, _, err := p.page("&until=" + url.QueryEscape(at.UTC().Format(time.RFC3339Nano)))
	if err != nil {
		return "", fmt.Errorf("find an older page: %w", err)
	}
	if page.NextCursor == nil {
		return "", fmt.Errorf("find an older page: none before that of %s", at)
	}
	return *page.NextCursor, nil
}
