package system

import (
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"strings"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/bench/internal/clock"
	"github.com/harepost/harepost/bench/internal/histogram"
	"github.com/harepost/harepost/bench/internal/load"
	"github.com/harepost/harepost/bench/report"
	"github.com/harepost/harepost/client"
)

// A Pager requests pages of an account's deliveries sequentially over one connection.
type Pager struct {
	http *fasthttp.HostClient
	url  string
	key  string
}

// PageSize is the API's default number of deliveries per page.
const PageSize = 25

// NewPager connects up front, so that the first page's latency excludes the dial.
func NewPager(s *System) (*Pager, error) {
	p := &Pager{
		http: &fasthttp.HostClient{Addr: strings.TrimPrefix(s.URL, "http://"), MaxConns: 1, MaxIdemponentCallAttempts: 1},
		url:  s.URL, key: s.Keys[0],
	}
	if _, _, err := p.get("/readyz"); err != nil {
		return nil, fmt.Errorf("connect to list deliveries: %w", err)
	}
	return p, nil
}

// Close closes the connection.
func (p *Pager) Close() { p.http.CloseIdleConnections() }

// get makes one request and returns the response body and the latency.
func (p *Pager) get(path string) (reply []byte, took time.Duration, err error) {
	req, resp := fasthttp.AcquireRequest(), fasthttp.AcquireResponse()
	defer fasthttp.ReleaseRequest(req)
	defer fasthttp.ReleaseResponse(resp)
	req.SetRequestURI(p.url + path)
	req.Header.Set(fasthttp.HeaderAuthorization, "Bearer "+p.key)
	began := clock.Now()
	err = p.http.DoTimeout(req, resp, load.ResponseWait)
	took = clock.Now().Sub(began)
	if err == nil && resp.StatusCode() != fasthttp.StatusOK {
		err = fmt.Errorf("status %d: %.200s", resp.StatusCode(), resp.Body())
	}
	if err != nil {
		return nil, took, fmt.Errorf("GET %s: %w", path, err)
	}
	return append(reply, resp.Body()...), took, nil
}

// page requests one page and returns an error unless it is full.
func (p *Pager) page(query string) (page client.Page, took time.Duration, err error) {
	path := fmt.Sprintf("/v1/deliveries?limit=%d%s", PageSize, query)
	reply, took, err := p.get(path)
	if err != nil {
		return page, took, err
	}
	if err := json.Unmarshal(reply, &page); err != nil {
		return page, took, fmt.Errorf("GET %s: %w", path, err)
	}
	if len(page.Data) != PageSize {
		return page, took, fmt.Errorf("GET %s: a page of %d deliveries, want %d", path, len(page.Data), PageSize)
	}
	return page, took, nil
}

// Pages requests the same page repeatedly. It returns all latencies, and the first separately.
func (p *Pager) Pages(ctx context.Context, query string, times int) (all report.Distribution, first time.Duration, err error) {
	return repeat(ctx, p.page, query, times)
}

// Gets is like Pages for any path, and accepts every response with the status 200.
func (p *Pager) Gets(ctx context.Context, path string, times int) (all report.Distribution, first time.Duration, err error) {
	return repeat(ctx, p.get, path, times)
}

func repeat[T any](ctx context.Context, fetch func(string) (T, time.Duration, error), what string, times int) (all report.Distribution, first time.Duration, err error) {
	latency := histogram.NewRecorder()
	for n := range times {
		_, took, err := fetch(what)
		if err != nil {
			return all, 0, err
		}
		latency.Record(0, took)
		if n == 0 {
			first = took
		}
		if err := ctx.Err(); err != nil {
			return all, 0, err
		}
	}
	return latency.Distribution(), first, nil
}

// CursorBefore returns the cursor of the second page of the deliveries accepted before at.
func (p *Pager) CursorBefore(at time.Time) (string, error) {
	page, _, err := p.page("&until=" + url.QueryEscape(at.UTC().Format(time.RFC3339Nano)))
	if err != nil {
		return "", fmt.Errorf("find an older page: %w", err)
	}
	if page.NextCursor == nil {
		return "", fmt.Errorf("find an older page: the deliveries accepted before %s fill only one page", at)
	}
	return *page.NextCursor, nil
}
