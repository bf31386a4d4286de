package svixuser

import (
	"bytes"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/must"
)

// Credentials of the servers under test.
const (
	AdminToken = "operator-of-the-acceptance-tests"
	JWTSecret  = "signs-the-tokens-of-the-tests"
)

// OwnEndpoints is the flag of a company whose endpoints are all its own.
const OwnEndpoints = "--restrict-endpoints=false"

// CommonFlags keeps a server's files small and its traffic on loopback, which an API key's endpoints may reach.
func CommonFlags(t *testing.T) []string {
	return []string{
		"--dns-resolver", harnesstest.NameServer(t).Addr(), "--egress-allow", "127.0.0.0/8", OwnEndpoints,
		"--max-data-bytes", strconv.Itoa(64 << 20),
	}
}

func Retries(schedule string) string { return "--svix-retry-schedule=" + schedule }

const ValidClaims = `"iss":"svix-server","iat":1700000000,"nbf":1700000000,"exp":4000000000`

// SignJWT makes an HS256 token without the server's code.
func SignJWT(secret, claims string) string {
	encode := base64.RawURLEncoding.EncodeToString
	text := encode([]byte(`{"typ":"JWT","alg":"HS256"}`)) + "." + encode([]byte(claims))
	mac := hmac.New(sha256.New, []byte(secret))
	mac.Write([]byte(text))
	return text + "." + encode(mac.Sum(nil))
}

// EncryptionFlag writes a new key file and returns the flag that names it.
func EncryptionFlag(t *testing.T) string {
	return "--encryption-key-file=" + cmdtest.TempFile(t, "k1:"+RandomBase64(32)+"\n")
}

func RandomBase64(size int) string {
	b := make([]byte, size)
	rand.Read(b)
	return base64.StdEncoding.EncodeToString(b)
}

// OnDisk reports whether the file at path, or a file below it, contains text.
func OnDisk(t *testing.T, path, text string) (found bool) {
	t.Helper()
	must.NoError(t, filepath.WalkDir(path, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		content, err := os.ReadFile(path)
		found = found || bytes.Contains(content, []byte(text))
		return err
	}))
	return found
}

func WaitFor(t *testing.T, what string, done func() bool) {
	t.Helper()
	if harness.Poll(cmdtest.Context(t), 20*time.Millisecond, func() (bool, error) { return done(), nil }) != nil {
		t.Fatalf("timed out waiting for %s", what)
	}
}
