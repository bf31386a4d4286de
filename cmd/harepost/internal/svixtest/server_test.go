package svixtest

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/harepost/harepost/cmd/harepost/internal/server"
	"github.com/harepost/harepost/internal/harness"
	"github.com/harepost/harepost/internal/harness/cmdtest"
	"github.com/harepost/harepost/internal/harness/harnesstest"
)

const (
	adminToken = "operator-of-the-acceptance-tests"
	jwtSecret  = "test value"
	day        = 24 * time.Hour

	// patience bounds every wait. Only a failing test uses it up.
	patience = time.Minute
)

func TestMain(m *testing.M) { cmdtest.Main(m) }

// A testServer is a complete server in the test's process.
type testServer struct {
	t       *testing.T
	address string
	dir     string
	flags   []string
	offset  atomic.Int64 // of the server's clock from the real one, in nanoseconds
	logs    harness.Output
	stop    func() // may be called twice
}

// commonFlags keeps a server's files small and its traffic on loopback.
func commonFlags(t *testing.T) []string {
	return []string{
		"--dns-resolver", harnesstest.NameServer(t).Addr(), "--egress-allow", "127.0.0.0/8",
		"--max-data-bytes", strconv.Itoa(server.MinDataBytes),
	}
}

// newServer returns a server that has not been started.
func newServer(t *testing.T, flags ...string) *testServer {
	s := &testServer{t: t, address: harnesstest.Address(t), dir: filepath.Join(t.TempDir(), "data")}
	s.flags = append(commonFlags(t), flags...)
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("the server's log:\n%s", s.logs.Tail(20))
		}
	})
	return s
}

// serve marks the test as parallel, starts a server and returns it with a new organization.
func serve(t *testing.T, flags ...string) (*testServer, resource) {
	t.Helper()
	t.Parallel()
	s := newServer(t, append(flags, "--svix-jwt-secret", jwtSecret)...)
	s.start()
	return s, s.newOrg()
}

func retries(schedule string) string { return "--svix-retry-schedule=" + schedule }

// start starts the server. The flags are for this start only.
func (s *testServer) start(flags ...string) {
	s.t.Helper()
	own := []string{"--listen", s.address, "--data-dir", s.dir, "--admin-token", adminToken}
	cmd, err := server.ParseFlags(slices.Concat(own, s.flags, flags)...)
	must(s.t, err)
	cfg, err := cmd.Load(&s.logs)
	must(s.t, err)
	cfg.Now = s.now
	srv, err := server.Open(s.t.Context(), cfg)
	must(s.t, err)
	ctx, cancel := context.WithCancel(s.t.Context())
	ran := make(chan error, 1)
	go func() { ran <- srv.Run(ctx) }()
	s.stop = sync.OnceFunc(func() {
		cancel()
		if err := errors.Join(<-ran, srv.Close()); err != nil {
			s.t.Errorf("stop the server: %v", err)
		}
	})
	s.t.Cleanup(s.stop)
}

func (s *testServer) restart(flags ...string) {
	s.t.Helper()
	s.stop()
	s.start(flags...)
}

func (s *testServer) now() time.Time { return time.Now().Add(time.Duration(s.offset.Load())) }

func (s *testServer) advance(d time.Duration) { s.offset.Add(int64(d)) }

// mark returns a time that lies between all earlier and all later events.
func (s *testServer) mark() string {
	s.advance(time.Second)
	defer s.advance(time.Second)
	return s.timeIn(0)
}

func (s *testServer) timeIn(d time.Duration) string {
	return s.now().Add(d).UTC().Format(time.RFC3339Nano)
}

func (s *testServer) api(token string) resource { return apiAt(s.t, s.address, token) }

func (s *testServer) newOrg() resource { return s.org("org_0" + rand.Text()[:26]) }

func (s *testServer) org(id string) resource {
	org := s.api(signJWT(jwtSecret, fmt.Sprintf(`{%s,"sub":%q}`, validClaims, id)))
	org.id = id
	return org
}

const validClaims = `"iss":"svix-server","iat":1700000000,"nbf":1700000000,"exp":4000000000`

// signJWT makes an HS256 token without the server's code.
func signJWT(secret, claims string) string {
	encode := base64.RawURLEncoding.EncodeToString
	text := encode([]byte(`{"typ":"JWT","alg":"HS256"}`)) + "." + encode([]byte(claims))
	mac := hmac.New(sha256.New, []byte(secret))
	mac.Write([]byte(text))
	return text + "." + encode(mac.Sum(nil))
}

// encryptionFlag writes a new key file and returns the flag that names it.
func encryptionFlag(t *testing.T) string {
	return "--encryption-key-file=" + cmdtest.TempFile(t, "k1:"+randomBase64(32)+"\n")
}

func randomBase64(size int) string {
	b := make([]byte, size)
	rand.Read(b)
	return base64.StdEncoding.EncodeToString(b)
}

// onDisk reports whether the file at path, or a file below it, contains text.
func onDisk(t *testing.T, path, text string) (found bool) {
	t.Helper()
	must(t, filepath.WalkDir(path, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		content, err := os.ReadFile(path)
		found = found || bytes.Contains(content, []byte(text))
		return err
	}))
	return found
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func equal[T any](t *testing.T, what string, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Fatalf("%s: got %v, want %v", what, got, want)
	}
}

func bounded(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	t.Cleanup(cancel)
	return ctx
}

func waitFor(t *testing.T, what string, done func() bool) {
	t.Helper()
	if harness.Poll(bounded(t), 20*time.Millisecond, func() (bool, error) { return done(), nil }) != nil {
		t.Fatalf("timed out waiting for %s", what)
	}
}
