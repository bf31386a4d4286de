package client_test

import (
	"archive/tar"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/harepost/harepost/client"
)

// archive returns a tar stream that resembles a backup.
func archive(t *testing.T) []byte {
	t.Helper()
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	content := bytes.Repeat([]byte{0}, 5000) // must not be mistaken for the end marker
	for _, name := range []string{"manifest.json", "SHA256SUMS"} {
		if err := errors.Join(w.WriteHeader(&tar.Header{Name: name, Mode: 0o600, Size: int64(len(content))})); err != nil {
			t.Fatal(err)
		}
		if _, err := w.Write(content); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

// backedUp runs Client.Backup against h.
func backedUp(t *testing.T, o client.Options, h http.HandlerFunc) ([]byte, error) {
	t.Helper()
	s := httptest.NewServer(h)
	defer s.Close()
	o.AdminToken = "admin"
	c, err := client.New(s.URL, "hp_live_k", o)
	if err != nil {
		t.Fatal(err)
	}
	defer c.CloseIdleConnections()
	var got bytes.Buffer
	err = c.Backup(t.Context(), &got)
	return got.Bytes(), err
}

func TestBackupArrivesWhole(t *testing.T) {
	whole := archive(t)
	got, err := backedUp(t, client.Options{}, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/v1/backup" || r.Header.Get("Authorization") != "Bearer admin" {
			t.Errorf("%s with %q", r.URL, r.Header.Get("Authorization"))
		}
		for chunk := range slices.Chunk(whole, 700) {
			w.Write(chunk)
			w.(http.Flusher).Flush()
		}
	})
	if err != nil || !bytes.Equal(got, whole) {
		t.Errorf("%d of %d bytes, %v", len(got), len(whole), err)
	}
}

// A slowReader takes a second for each read.
type slowReader struct{ r io.Reader }

func (s slowReader) Read(p []byte) (int, error) {
	time.Sleep(time.Second)
	return s.r.Read(p[:min(len(p), 1000)])
}

func (s slowReader) Close() error { return nil }

func TestBackupTimeoutCoversOnlyResponseStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		whole := archive(t)
		backup := func(response roundTripper) error {
			c, err := client.New("https://harepost.example", "k", client.Options{HTTPClient: &http.Client{Transport: response, Timeout: 5 * time.Second}})
			if err != nil {
				t.Fatal(err)
			}
			return c.Backup(t.Context(), io.Discard)
		}
		if err := backup(func(*http.Request) (*http.Response, error) {
			return &http.Response{StatusCode: 200, Body: slowReader{bytes.NewReader(whole)}}, nil
		}); err != nil {
			t.Error(err)
		}
		// Cut the stream after the second header. The zeros before it are not the end marker.
		if err := backup(func(*http.Request) (*http.Response, error) {
			return &http.Response{StatusCode: 200, Body: slowReader{bytes.NewReader(whole[:512+5120+512])}}, nil
		}); !errors.Is(err, client.ErrBackupIncomplete) {
			t.Errorf("cut after a header: %v", err)
		}
		began := time.Now()
		err := backup(func(r *http.Request) (*http.Response, error) {
			<-r.Context().Done()
			return nil, r.Context().Err()
		})
		if took := time.Since(began); !errors.Is(err, context.DeadlineExceeded) || took != 5*time.Second {
			t.Errorf("%v after %v", err, took)
		}
	})
}

func TestTruncatedBackupIsAnError(t *testing.T) {
	whole := archive(t)
	check := func(why string, h http.HandlerFunc) {
		t.Helper()
		if _, err := backedUp(t, client.Options{}, h); !errors.Is(err, client.ErrBackupIncomplete) {
			t.Errorf("%s: %v", why, err)
		}
	}
	check("the connection breaks", func(w http.ResponseWriter, _ *http.Request) {
		w.Write(whole[:5000])
		w.(http.Flusher).Flush()
		panic(http.ErrAbortHandler)
	})
	check("the length is wrong", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Length", fmt.Sprint(len(whole)))
		w.Write(whole[:5000])
		w.(http.Flusher).Flush()
		panic(http.ErrAbortHandler)
	})
	for _, n := range []int{0, 512, 5000, len(whole) - 1, len(whole) - 512 - 1} {
		check(fmt.Sprintf("%d bytes", n), func(w http.ResponseWriter, _ *http.Request) { w.Write(whole[:n]) })
	}
}

func TestRefusedBackupWritesNothing(t *testing.T) {
	got, err := backedUp(t, client.Options{}, func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusConflict)
		w.Write([]byte(`{"error":"a backup is already running"}`))
	})
	if !errors.Is(err, client.ErrConflict) || len(got) != 0 || !strings.Contains(err.Error(), "already running") {
		t.Errorf("%q, %v", got, err)
	}
}

func TestActivateReportsWhetherTheServerWasACopy(t *testing.T) {
	s := serve(t, response{200, "", `{"activated":true}`}, response{200, "", `{"activated":false}`})
	c := s.client(client.Options{AdminToken: "admin"})
	for _, want := range []bool{true, false} {
		wasCopy, err := c.Activate(t.Context())
		same(t, wasCopy, err, want)
	}
	asked := request{"POST /v1/activate", "Bearer admin", ""}
	s.wants(asked, asked)
}
