package e2e

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/test/randtest"
)

// A smaller run shrinks the limit and the period of this one in proportion.
const (
	fullVolume       = 50_000_000
	fullVolumeLimit  = 10 << 30
	fullVolumePeriod = 10 * time.Minute

	volumeBatch = 100
)

// A volumeRun is signed sends with keys, at full speed, to an encrypting server at its limit.
type volumeRun struct {
	t           *testing.T
	sends       int
	noteBytes   int // in each payload
	url, target string
	key         string
	api         *client.Client

	next, refused     atomic.Int64 // sends that have begun, and batches
	arrived, exported tally
	hasLost           atomic.Bool // an export has reported deleted deliveries
}

// A tally counts the numbers of sends.
type tally struct {
	seen           *harness.SequenceSet
	once, repeated atomic.Int64
}

// add counts the number that follows a prefix in a text.
func (c *tally) add(text []byte, prefix string) {
	_, rest, _ := bytes.Cut(text, []byte(prefix))
	digits, _, _ := bytes.Cut(rest, []byte(`"`))
	if n, err := strconv.ParseUint(string(digits), 10, 32); err == nil && c.seen.Add(uint32(n)) {
		c.once.Add(1)
	} else {
		c.repeated.Add(1)
	}
}

// A volumeSample is taken a hundred times in each period.
type volumeSample struct {
	at                  time.Time
	arrived             int64
	rssBytes, diskBytes int64
}

// `make volume` runs this in full size.
func TestHighVolumeAtTheLimitLosesNothingThroughAKill(t *testing.T) {
	t.Parallel()
	v := volumeRun{t: t, sends: randtest.Number(t, "HAREPOST_VOLUME_N", 20_000)}
	v.arrived.seen, v.exported.seen = harness.NewSequenceSet(), harness.NewSequenceSet()
	share := float64(v.sends) / fullVolume
	limit, period := max(int64(share*fullVolumeLimit), minDataBytes), max(time.Duration(share*float64(fullVolumePeriod)), 5*time.Second)
	v.noteBytes = int(3 * limit / 2 / int64(v.sends))
	keys := filepath.Join(t.TempDir(), "keys")
	must.NoError(t, os.WriteFile(keys, []byte(runProcess(t, nil, "encryption-key").Stdout), 0o600))
	s := newServer(t, "--dev", "--max-data-bytes", fmt.Sprint(limit), "--encryption-key-file", keys, "--admin-token", worldAdminToken)
	s.AdminToken = worldAdminToken
	s.start()
	v.url, v.key = s.URL, s.devKey()
	v.startReceiver()
	var err error
	v.api, err = s.Client(v.key)
	must.NoError(t, err)
	defer v.api.CloseIdleConnections()

	defer func() {
		if t.Failed() {
			t.Log(s.Process.Stderr.Tail(clusterLogLines))
		}
	}()

	var work sync.WaitGroup
	ctx, stop := context.WithCancel(t.Context())
	defer work.Wait()
	defer stop()
	for range 4 {
		work.Go(func() { v.send(ctx) })
	}
	hasEnded := make(chan struct{})
	work.Go(func() { v.exportEvery(ctx, period, hasEnded) })
	var samples []volumeSample
	sampleUntil := func(sends int) {
		must.NoError(t, harness.Poll(ctx, period/100, func() (bool, error) {
			before := min(v.arrived.once.Load(), int64(sends)-1)
			until(t, "deliveries arrive", func() (bool, string) { return v.arrived.once.Load() > before, fmt.Sprint(before, " have") })
			arrived := v.arrived.once.Load()
			samples = append(samples, volumeSample{time.Now(), arrived, residentBytes(s), directoryBytes(t, s.DataDir)})
			return arrived >= int64(sends), nil
		}))
	}
	sampleUntil(v.sends * 6 / 10)
	s.Kill()
	s.start()
	sampleUntil(v.sends * 7 / 10)
	work.Go(func() {
		if err := v.api.Backup(ctx, io.Discard); err != nil {
			t.Errorf("backup: %v", err)
		}
	})
	sampleUntil(v.sends)
	until(t, "all deliveries have ended", func() (bool, string) {
		_, text := s.request(http.MethodGet, "/v1/deliveries?status=pending", v.key, "")
		return strings.Contains(text, `"data":[]`), text
	})
	close(hasEnded)
	work.Wait()
	v.check(s, samples, period, limit)
}

// startReceiver uses fasthttp, which leaves more of the CPUs to the server.
func (v *volumeRun) startReceiver() {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must.NoError(v.t, err)
	receiver := fasthttp.Server{Handler: func(c *fasthttp.RequestCtx) { v.arrived.add(c.PostBody(), `"order":"`) }, Logger: log.New(io.Discard, "", 0)}
	go receiver.Serve(listener)
	v.t.Cleanup(func() { receiver.Shutdown() })
	v.target = "http://" + listener.Addr().String() + "/"
}

func (v *volumeRun) check(s *serverProcess, samples []volumeSample, period time.Duration, limit int64) {
	t := v.t
	var mostBytes int64
	for _, x := range samples {
		mostBytes = max(mostBytes, x.diskBytes)
	}
	first, last := samples[0].at, samples[len(samples)-1].at
	t.Logf("%d sends in %s; %d arrived again; %d batches were refused; %d exported, with a reported loss: %t; at most %.2f of the limit on disk",
		v.sends, last.Sub(first).Round(time.Second), v.arrived.repeated.Load(), v.refused.Load(), v.exported.once.Load(), v.hasLost.Load(), float64(mostBytes)/float64(limit))
	t.Logf("first %s: %s; last: %s", period, summarize(samples, first, first.Add(period)), summarize(samples, last.Add(-period), last))
	must.Equal(t, "sends that were exported twice", v.exported.repeated.Load(), 0)
	if n := v.exported.once.Load(); n == 0 || n < int64(v.sends) && !v.hasLost.Load() {
		t.Errorf("the exports have %d of %d sends, and report no loss", n, v.sends)
	}
	for number, want := range map[int]int{0: 0, v.sends - 1: 1} { // the limit has deleted the first
		_, text := s.request(http.MethodGet, fmt.Sprint("/v1/deliveries?idempotency_key=order-", number), v.key, "")
		if strings.Count(text, `"queue_id"`) != want || !strings.Contains(text, `"next_cursor":null`) {
			t.Errorf("the key of send %d finds %s", number, text)
		}
	}
}

// summarize returns the rate and the highest memory between two times.
func summarize(samples []volumeSample, from, to time.Time) string {
	part := slices.DeleteFunc(slices.Clone(samples), func(x volumeSample) bool { return x.at.Before(from) || x.at.After(to) })
	var rssBytes int64
	for _, x := range part {
		rssBytes = max(rssBytes, x.rssBytes)
	}
	first, last := part[0], part[len(part)-1]
	return fmt.Sprintf("%.0f a second, %d MiB", float64(last.arrived-first.arrived)/last.at.Sub(first.at).Seconds(), rssBytes>>20)
}

// residentBytes returns a server's memory, or 0 if the system does not report it.
func residentBytes(s *serverProcess) int64 {
	_, text := s.request(http.MethodGet, "/metrics", "", "")
	_, text, _ = strings.Cut(text, "\nprocess_resident_memory_bytes ")
	var bytes float64
	fmt.Sscan(text, &bytes)
	return int64(bytes)
}

// send sends batches, and repeats each until all its sends are accepted.
func (v *volumeRun) send(ctx context.Context) {
	api := newAPIClient(v.t)
	for ctx.Err() == nil {
		end := int(v.next.Add(volumeBatch))
		var sends []string
		for n := end - volumeBatch; n < min(end, v.sends); n++ {
			sends = append(sends, sendBody(v.target, fmt.Sprintf(`"sign":true,"idempotency_key":"order-%d","body":{"order":"%d","note":"%s"}`, n, n, noise(v.noteBytes))))
		}
		if len(sends) == 0 {
			return
		}
		_ = harness.Poll(ctx, 100*time.Millisecond, func() (bool, error) { // fails only with ctx
			_, answer, err := exchange(ctx, api, http.MethodPost, v.url+"/v1/send/batch", v.key, "["+strings.Join(sends, ",")+"]")
			isAccepted := bytes.Count(answer, []byte(`"queue_id"`)) == len(sends)
			if err == nil && !isAccepted {
				v.refused.Add(1)
			}
			return isAccepted, nil
		})
	}
}

// exportEvery exports periods that meet, the last one after hasEnded is closed.
func (v *volumeRun) exportEvery(ctx context.Context, period time.Duration, hasEnded <-chan struct{}) {
	x, tick := client.Export{EndedUntil: time.Now().Add(-time.Hour)}, time.Tick(period)
	for isLast := false; !isLast; {
		select {
		case <-tick:
		case <-hasEnded:
			isLast = true
		case <-ctx.Done():
			return
		}
		x = client.Export{EndedSince: x.EndedUntil, EndedUntil: time.Now().Add(time.Second).Truncate(time.Second)}
		if x.EndedUntil.After(x.EndedSince) {
			v.export(ctx, x)
		}
	}
}

// export continues an export that the kill has cut off.
func (v *volumeRun) export(ctx context.Context, x client.Export) {
	lines, progressAt := &lineWriter{each: func(line []byte) { v.exported.add(line, `"idempotency_key":"order-`) }}, time.Now()
	err := harness.Poll(ctx, 100*time.Millisecond, func() (bool, error) {
		lastID, err := v.api.Export(ctx, x, lines)
		if refusal, ok := errors.AsType[*client.Error](err); ok && refusal.Status == http.StatusGone {
			v.hasLost.Store(true)
			return true, nil
		}
		if lastID != "" {
			x.Filter.Cursor, progressAt = lastID, time.Now()
		}
		if time.Since(progressAt) > cmdtest.Timeout {
			return true, err
		}
		return err == nil, nil
	})
	if err != nil {
		v.t.Errorf("export: %v", err)
	}
}

// A lineWriter calls a function with each whole line.
type lineWriter struct {
	each func([]byte)
	rest []byte
}

func (w *lineWriter) Write(p []byte) (int, error) {
	w.rest = append(w.rest, p...)
	whole := bytes.LastIndexByte(w.rest, '\n') + 1
	for line := range bytes.Lines(w.rest[:whole]) {
		w.each(line)
	}
	w.rest = append(w.rest[:0], w.rest[whole:]...)
	return len(p), nil
}
