package backups

import (
	"context"
	"crypto/md5"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net/http"
	"os"
	"runtime"
	"strings"
	"sync"
	"testing"

	"github.com/minio/minio-go/v7"

	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/must"
)

// twoParts is a content that needs a multipart upload.
func twoParts() string { return strings.Repeat("x", minPartBytes+1) }

func TestBucketNeverOverwritesWhateverItDoesWithConditions(t *testing.T) {
	for condition, laterPut := range map[int]string{conditionEnforced: "PUT", conditionIgnored: "HEAD PUT", conditionRefused: "HEAD PUT"} {
		m := &mockBucket{condition: condition}
		b := m.start(t, "")
		checkTargetPromises(t, b)
		m.takeRequests()
		must.NoError(t, putString(t, b, "later", ""))
		must.Equal(t, "the requests of a later put", m.takeRequests(), laterPut)
		must.Equal(t, "what is known, and the uploads left", []int{int(b.conditionalPuts.Load()), len(m.uploads)}, []int{condition, 0})
	}
}

func TestBucketTellsItsOwnObjectAfterALostResponse(t *testing.T) {
	for _, hasNoTokens := range []bool{false, true} {
		for commit, content := range map[string]string{"PUT /pail/a/b/x$": "small", "POST .*uploadId": twoParts()} {
			m, lose, lost := &mockBucket{hasNoTokens: hasNoTokens}, refusing(commit, -1, ""), 0
			m.refuse = func(r *http.Request) (status int, _ string) {
				if lost == 0 {
					status, _ = lose(r)
					lost = -status
				}
				return status, ""
			}
			must.NoError(t, putString(t, m.start(t, ""), "x", content))
			must.Equal(t, "the objects, and the lost responses", []any{m.stored(), lost}, []any{"x:d", 1})
		}
	}
}

func TestBucketNoticesAWriterBetweenItsQuestionAndItsPut(t *testing.T) {
	for _, content := range []string{"small", twoParts()} {
		m := new(mockBucket)
		m.refuse = func(r *http.Request) (int, string) {
			if r.Header.Get("If-None-Match") == "*" {
				m.add("a/b/x", mockVersion{etag: "other"})
			}
			return 0, ""
		}
		must.Equal(t, "the error", putString(t, m.start(t, ""), "x", content), fs.ErrExist)
	}
}

func TestBucketFindsMissingNamesWhenItsListingIsLimitedToAPrefix(t *testing.T) {
	m := new(mockBucket)
	m.refuse = func(r *http.Request) (int, string) {
		if _, exists := m.current(strings.TrimPrefix(r.URL.Path, m.root)); !exists {
			return refusing(`(HEAD|GET) /pail/a`, 403, "AccessDenied")(r)
		}
		return 0, ""
	}
	checkTargetPromises(t, m.start(t, ""))
}

func TestBucketSharesASessionUntilAnErrorOrItsAge(t *testing.T) {
	m := &mockBucket{refuse: refusing("forbidden", 403, "AccessDenied")}
	b := m.start(t, "")
	sessions := func() int { return strings.Count(m.takeRequests(), "location") }
	checkTargetPromises(t, b)
	must.Equal(t, "sessions", sessions(), 1)
	// net/http drops a connection whose writing goroutine reports 50 ms after the response.
	if n := m.connections.Load(); n > 3 {
		t.Errorf("the requests of one goroutine took %d connections", n)
	}
	var users sync.WaitGroup
	for i := range 8 {
		users.Go(func() {
			for j := range 20 {
				if err := putString(t, b, fmt.Sprint(i, "-", j), ""); err != nil {
					t.Error(err)
				}
			}
		})
	}
	users.Wait()
	must.Equal(t, "sessions of eight goroutines", sessions(), 0)

	// Only a new session reads the file of credentials.
	file := cmdtest.TempFile(t, "[default]\naws_access_key_id = id\naws_secret_access_key = old\n")
	for name, value := range map[string]string{"ACCESS_KEY_ID": "", "SECRET_ACCESS_KEY": "", "PROFILE": "", "SHARED_CREDENTIALS_FILE": file} {
		t.Setenv("AWS_"+name, value)
	}
	b.session.Load().began = b.session.Load().began.Add(-maxSessionAge)
	checkErrorHas(t, b.remove(t.Context(), "x"), "SignatureDoesNotMatch")
	must.NoError(t, os.WriteFile(file, []byte("[default]\naws_access_key_id = id\naws_secret_access_key = secret\n"), 0o600))
	checkErrorHas(t, b.remove(t.Context(), "forbidden"), "AccessDenied")
	must.NoError(t, b.remove(t.Context(), "x"))
	must.Equal(t, "sessions after an old one and two errors", sessions(), 3)
}

func TestSmallPutAllocatesLittle(t *testing.T) {
	b := new(mockBucket).start(t, "")
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	must.NoError(t, putString(t, b, "x", "small"))
	if runtime.ReadMemStats(&after); after.TotalAlloc-before.TotalAlloc > minPartBytes/4 {
		t.Errorf("it has allocated %d bytes", after.TotalAlloc-before.TotalAlloc)
	}
}

func TestBucketLeavesTheUploadsOfSubfolders(t *testing.T) {
	m := new(mockBucket)
	b := m.start(t, "")
	m.uploads = map[string]*mockVersion{"a/b/f/x": {}, "a/b/f/sub/x": {}, "a/b/f2/x": {}}
	must.NoError(t, b.removeUnfinished(t.Context(), "f"))
	m.takeRequests()
	must.Equal(t, "the uploads", m.uploads, map[string]*mockVersion{"a/b/f/sub/x": {}, "a/b/f2/x": {}})
}

func TestEndpointWithAPathIsSignedWhole(t *testing.T) {
	for _, parameters := range []string{"endpoint=http://x.test/storage/v1/s3", "endpoint=http://x.test/storage/v1/s3/&region=north"} {
		checkTargetPromises(t, (&mockBucket{root: "/storage/v1/s3/pail/"}).start(t, parameters))
	}
	checkErrorHas(t, putString(t, new(mockBucket).start(t, "endpoint=http://x.test/wrong"), "x", ""), "the endpoint's path")
}

func TestBucketWithOnlyVirtualHosts(t *testing.T) {
	start := func(parameters string) *bucket {
		return (&mockBucket{root: "/", refuse: func(r *http.Request) (int, string) {
			if !strings.HasPrefix(r.Host, "pail.") {
				return 403, "PathStyleDomainForbidden"
			}
			return 0, ""
		}}).start(t, parameters)
	}
	checkTargetPromises(t, start("endpoint=http://x.test&addressing=virtual"))
	for _, parameters := range []string{"endpoint=http://x.test", "endpoint=http://x.test&region=north"} {
		checkErrorHas(t, putString(t, start(parameters), "x", ""), "set addressing=virtual")
	}
	for text, want := range map[string]minio.BucketLookupType{"": minio.BucketLookupDNS, "path": minio.BucketLookupPath} {
		b, err := parseBucket("s3://pail?endpoint=https://cos.ap-beijing.myqcloud.com&addressing=" + text)
		must.NoError(t, err)
		must.Equal(t, "Tencent's addressing with "+text, b.addressing, want)
	}
}

func TestBucketWithoutALocationAsksForARegion(t *testing.T) {
	for status, code := range map[int]string{501: "NotImplemented", 405: "MethodNotAllowed", 400: "InvalidArgument"} {
		refuse := refusing("location", status, code)
		checkErrorHas(t, putString(t, (&mockBucket{refuse: refuse}).start(t, ""), "x", ""), code, "set a region, with region=NAME")
		must.NoError(t, putString(t, (&mockBucket{refuse: refuse}).start(t, "region=north"), "x", ""))
	}
}

func TestBucketThatDemandsEncryption(t *testing.T) {
	start := func(parameters, demanded string) *bucket {
		return (&mockBucket{refuse: func(r *http.Request) (int, string) {
			const header = "X-Amz-Server-Side-Encryption"
			sent := r.Header.Get(header) + r.Header.Get(header+"-Aws-Kms-Key-Id")
			begins := r.Method == http.MethodPut && r.URL.RawQuery == "" || r.Method == http.MethodPost && r.URL.Query().Has("uploads")
			if begins && sent != demanded || !begins && sent != "" {
				return 403, "AccessDenied"
			}
			return 0, ""
		}}).start(t, parameters)
	}
	checkTargetPromises(t, start("sse=AES256", "AES256"))
	checkTargetPromises(t, start("sse=aws:kms&sse-kms-key-id=alias/k", "aws:kmsalias/k"))
	for _, content := range []string{"small", twoParts()} {
		checkErrorHas(t, putString(t, start("", "AES256"), "x", content), "set sse=AES256")
	}
	checkErrorHas(t, putString(t, start("sse=aws:kms", "AES256"), "x", ""), "what the bucket demands")
}

func TestFullBackupIsNotWrittenIfItsNameExists(t *testing.T) {
	for _, target := range []Target{directory(t.TempDir()), new(mockBucket).start(t, "")} {
		must.NoError(t, putString(t, target, "x", ""))
		must.Equal(t, "the error", target.put(t.Context(), "x", 1, func(io.Writer) error { return errors.New("written") }), fs.ErrExist)
	}
}

func TestLargeBackupContinuesItsUploadAfterARequestHasFailed(t *testing.T) {
	harnesstest.Long(t)
	for _, request := range []string{"PUT .*partNumber=2", "POST .*uploadId"} {
		m, refuse, refused := new(mockBucket), refusing(request, 503, "SlowDown"), 0
		m.refuse = func(r *http.Request) (status int, code string) {
			if status, code = refuse(r); status == 0 || refused == requestTries {
				return 0, ""
			}
			refused++
			return status, code
		}
		b, content := m.start(t, ""), twoParts()
		r := run{writer: &writer{Scheduler: New(Options{Logger: slog.New(slog.DiscardHandler)})}}
		size := int64(len(content))
		must.NoError(t, b.put(r.withRetries(t.Context(), size), "x", size, func(w io.Writer) error { _, err := io.WriteString(w, content); return err }))
		m.takeRequests()
		stored, _ := m.current("a/b/x")
		must.Equal(t, "the refusals, the bytes and the parts", []any{refused, len(stored.data), len(stored.sums) / md5.Size}, []any{requestTries, len(content), 2})
	}
}

func TestErrorInsideThe200OfACompletionIsRetriedIfItIsTemporary(t *testing.T) {
	for code, isTemporary := range map[string]bool{"InternalError": true, "SlowDown": true, "ServiceUnavailable": true, "InvalidPart": false} {
		m := &mockBucket{refuse: refusing("POST .*uploadId", 200, code)}
		b, content, isRetried := m.start(t, ""), twoParts(), false
		ctx, cancel := context.WithCancel(t.Context())
		ctx = WithRetries(ctx, func(error) {
			isRetried = true
			cancel() // which spares the wait
		})
		err := b.put(ctx, "x", int64(len(content)), func(w io.Writer) error { _, err := io.WriteString(w, content); return err })
		cancel()
		must.Equal(t, code+": a failure, and a retry", []bool{err != nil, isRetried}, []bool{true, isTemporary})
	}
}
