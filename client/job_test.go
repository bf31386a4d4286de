package client_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/harepost/harepost/client"
)

func TestBulkOperationsEncodeRequests(t *testing.T) {
	const job = `{"job_id":"job_1","kind":"replay","status":"running","matched":null,"remaining":null,"done":1}`
	s := serve(t, response{202, "", job}, response{200, "", `{"dry_run":true,"matched":7}`}, response{202, "", job}, response{202, "", job}, response{202, "", job})
	c := s.client(client.Options{})
	some := client.Filter{Status: "rejected", Host: "a.com", Since: at("2026-06-10T14:22:10Z")}
	j, err := c.StartReplay(t.Context(), client.Bulk{Filter: some, RatePerSecond: 5})
	same(t, j, err, client.Job{JobID: "job_1", Kind: "replay", Status: client.JobRunning, Done: 1})
	j, err = c.CancelAll(t.Context(), client.Bulk{All: true, DryRun: true})
	same(t, j, err, client.Job{DryRun: true, Matched: ptr(int64(7))})
	for _, b := range []client.Bulk{{All: true}, {Filter: some, DryRun: true, RatePerSecond: 2}} {
		if _, err := c.Purge(t.Context(), b); err != nil {
			t.Error(err)
		}
	}
	s.wants(
		request{"POST /v1/dead-letters/replay", key, `{"filter":{"host":"a.com","since":"2026-06-10T14:22:10Z","status":"rejected"},"rate_per_second":5}`},
		request{"POST /v1/deliveries/cancel", key, `{"dry_run":true,"filter":{}}`},
		request{"DELETE /v1/dead-letters?all=true", key, ""},
		request{"DELETE /v1/dead-letters?dry_run=true&host=a.com&rate_per_second=2&since=2026-06-10T14%3A22%3A10Z&status=rejected", key, ""})
}

// An accidentally empty filter must not match everything.
func TestBulkWithEmptyFilterRequiresAll(t *testing.T) {
	s := serve(t)
	c := s.client(client.Options{})
	for _, b := range []client.Bulk{
		{}, {DryRun: true}, {Filter: client.Filter{Host: "a"}, All: true}, {All: true, RatePerSecond: -1},
		{Filter: client.Filter{Host: "a", Limit: 5}}, {Filter: client.Filter{Host: "a", Cursor: "c"}},
	} {
		for _, start := range []func(context.Context, client.Bulk) (client.Job, error){c.StartReplay, c.CancelAll, c.Purge} {
			if _, err := start(t.Context(), b); err == nil {
				t.Errorf("%+v is accepted", b)
			}
		}
	}
	s.wants()
}

func jobResponse(status string, done int) response {
	return response{200, "", fmt.Sprintf(`{"job_id":"job_1","status":%q,"done":%d}`, status, done)}
}

func TestWaitingForAJobOutlastsARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		away := slices.Repeat([]response{lost, {503, "2", `{"error":"shutting down"}`}}, 20)
		c, s := scripted(t, client.Options{}, slices.Concat([]response{jobResponse("running", 1)}, away, []response{jobResponse("done", 2)})...)
		var seen []int64
		j, err := c.WaitJob(t.Context(), client.Job{JobID: "job_1", Status: client.JobRunning}, func(j client.Job) { seen = append(seen, j.Done) })
		if err != nil || j.Status != client.JobDone || len(s.at) != 42 {
			t.Errorf("%+v, %v after %d polls", j, err, len(s.at))
		}
		if seen[0] != 0 || seen[len(seen)-1] != 2 {
			t.Errorf("progress %v", seen)
		}
		for i := 1; i < len(s.at); i++ {
			if pause := s.at[i] - s.at[i-1]; pause > time.Second || pause < 50*time.Millisecond {
				t.Errorf("pause %d of %v", i, pause)
			}
		}
	})
}

func TestWaitingForAJobEnds(t *testing.T) {
	running := client.Job{JobID: "job_1", Status: client.JobRunning}
	check := func(why string, want error, took time.Duration, responses ...response) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) {
			c, s := scripted(t, client.Options{}, responses...)
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
			defer cancel()
			j, err := c.WaitJob(ctx, running, nil)
			if got := time.Since(s.begin); !errors.Is(err, want) || got < took || got > took+2*time.Second || j.JobID != "job_1" {
				t.Errorf("%s: %+v, %v after %v", why, j, err, got)
			}
		})
	}
	check("the job is gone", client.ErrNotFound, 0, response{404, "", `{"error":"not found"}`})
	check("the server stays down", client.ErrUnavailable, time.Minute, slices.Repeat([]response{{503, "", `{}`}}, 100)...)
	check("the server sends Retry-After", client.ErrNotFound, 40*time.Second, response{429, "40", `{}`}, response{404, "", `{}`})
	check("the context ends", context.DeadlineExceeded, 10*time.Minute, slices.Repeat([]response{jobResponse("running", 1)}, 1000)...)

	c, s := scripted(t, client.Options{})
	if j, err := c.WaitJob(t.Context(), client.Job{JobID: "job_1", Status: client.JobCanceled}, nil); err != nil || j.JobID != "job_1" || len(s.at) != 0 {
		t.Errorf("a job that has ended: %v", err)
	}
}

func TestJobs(t *testing.T) {
	s := serve(t, response{200, "", `{"data":[{"job_id":"job_1"}]}`}, response{200, "", `{"job_id":"job_1","status":"canceled"}`})
	c := s.client(client.Options{})
	jobs, err := c.Jobs(t.Context())
	same(t, jobs, err, []client.Job{{JobID: "job_1"}})
	j, err := c.CancelJob(t.Context(), "job_1")
	same(t, j, err, client.Job{JobID: "job_1", Status: client.JobCanceled})
	s.wants(request{"GET /v1/jobs", key, ""}, request{"POST /v1/jobs/job_1/cancel", key, ""})
}
