package transport

import (
	"bytes"
	"io"
	"net/http"
	"testing"
	"testing/iotest"
	"time"

	"golang.org/x/net/http2"
)

func TestSmallFramesChangesOnlyTheFrameSizeSetting(t *testing.T) {
	frames := func(size uint32) []byte {
		var b bytes.Buffer
		f := http2.NewFramer(&b, nil)
		for range 2 {
			f.WriteSettingsAck()
			f.WriteSettings(http2.Setting{ID: 0x105, Val: 5}, http2.Setting{ID: http2.SettingMaxFrameSize, Val: size}, http2.Setting{ID: 4, Val: 1 << 20})
			f.WriteData(1, false, []byte{0, 5, 0, 16, 0, 0})
		}
		return b.Bytes()
	}
	for _, from := range []io.Reader{bytes.NewReader(frames(1<<24 - 1)), iotest.OneByteReader(bytes.NewReader(frames(1 << 20)))} {
		got, _ := io.ReadAll(&smallFrames{Conn: http2Stream{body: from}})
		if want := frames(http2FrameBytes); !bytes.Equal(got, want) {
			t.Errorf("read %x, want %x", got, want)
		}
	}
}

// largestRead notes the largest buffer that a body is read into.
type largestRead struct {
	io.Reader
	bytes int
}

func (r *largestRead) Read(p []byte) (int, error) {
	r.bytes = max(r.bytes, len(p))
	return r.Reader.Read(p)
}

// net/http's server announces frames of a megabyte. The second request knows that setting.
func TestHTTP2ServerCannotEnlargeRequestBuffer(t *testing.T) {
	ca := newAuthority(t)
	addr, _ := serveHTTP2(t, ca, func(_ http.ResponseWriter, r *http.Request) { io.Copy(io.Discard, r.Body) }, "h2")
	dest := destination{host: addr.Addr().String(), port: addr.Port(), tls: true}
	d := open(t, trust(ca)).dialer
	d.protocols.set(dest, bothHTTPs, time.Now())
	c, f := d.dial(dest, &Request{Timeout: time.Minute}, &Result{Started: time.Now()})
	if f != nil {
		t.Fatal(f)
	}
	defer c.abort()
	for range 2 {
		body := &largestRead{Reader: bytes.NewReader(make([]byte, 100<<10))}
		req, _ := http.NewRequest("POST", "https://"+addr.String(), body)
		resp, err := c.http2.RoundTrip(req)
		if err != nil {
			t.Fatal(err)
		}
		if resp.Body.Close(); body.bytes > http2FrameBytes {
			t.Errorf("the body was read into %d bytes, want at most %d", body.bytes, http2FrameBytes)
		}
	}
}
