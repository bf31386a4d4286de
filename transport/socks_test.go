package transport

import (
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"os"
	"strings"
	"testing"
	"testing/iotest"
)

// scriptedConn delivers a text byte by byte, then an error, and records what is written.
type scriptedConn struct {
	net.Conn
	from    io.Reader
	written strings.Builder
}

func replying(text string, then error) *scriptedConn {
	return &scriptedConn{from: iotest.OneByteReader(io.MultiReader(strings.NewReader(text), iotest.ErrReader(then)))}
}

func (c *scriptedConn) Read(p []byte) (int, error)  { return c.from.Read(p) }
func (c *scriptedConn) Write(p []byte) (int, error) { return c.written.Write(p) }

func talkSOCKS(c net.Conn, user, host string) error {
	d := &proxyDialer{Proxy: &Proxy{scheme: "socks5", user: user, password: "pw"}}
	if err := d.greet(c); err != nil {
		return err
	}
	return d.tunnel(c, host, 443)
}

func TestSOCKSMessagesAreExact(t *testing.T) {
	ipv6 := string(netip.MustParseAddr("2001:db8::1").AsSlice())
	for _, tc := range []struct{ user, host, replies, want string }{
		{"", "203.0.113.1", "\x05\x00" + "\x05\x00\x00\x01addrpp", "\x05\x01\x00" + "\x05\x01\x00\x01\xcb\x00\x71\x01\x01\xbb"},
		{"u", "2001:db8::1", "\x05\x00" + "\x05\x00\x00\x04" + ipv6 + "pp", "\x05\x02\x00\x02" + "\x05\x01\x00\x04" + ipv6 + "\x01\xbb"},
		{"u", "a.example", "\x05\x02" + "\x01\x00" + "\x05\x00\x00\x03\xff" + strings.Repeat("n", 255) + "pp", "\x05\x02\x00\x02" + "\x01\x01u\x02pw" + "\x05\x01\x00\x03\x09a.example\x01\xbb"},
	} {
		c := replying(tc.replies+"the receiver's", io.EOF)
		err := talkSOCKS(c, tc.user, tc.host)
		if rest, _ := io.ReadAll(c); err != nil || c.written.String() != tc.want || string(rest) != "the receiver's" {
			t.Errorf("%s: %v, wrote %q, left %q", tc.host, err, c.written.String(), rest)
		}
	}
}

func TestSOCKSFailureIsTheProxysOrTheTargets(t *testing.T) {
	for _, tc := range []struct {
		user, replies string
		then          error
		want          *fault
	}{
		{"", "", io.EOF, faultSOCKSResponse},
		{"", "", os.ErrDeadlineExceeded, faultProxyTimeout},
		{"", "HTTP/1.1 400 Bad Request", io.EOF, faultSOCKSResponse},
		{"", "\x05\xff", io.EOF, faultSOCKSCredentials},
		{"", "\x05\x02", io.EOF, faultSOCKSCredentials},
		{"u", "\x05\x01", io.EOF, faultSOCKSResponse},
		{"u", "\x05\x02\x01\x02", io.EOF, faultSOCKSCredentials},
		{"", "\x05\x00", os.ErrDeadlineExceeded, faultTimeoutConnect},
		{"", "\x05\x00\x05\x00\x00\x01add", io.EOF, faultSOCKSResponse},
		{"", "\x05\x00\x05\x00\x00\x09addrpp", io.EOF, faultSOCKSResponse},
		{"", "\x05\x00\x04\x05", io.EOF, faultSOCKSResponse},
		{"", "\x05\x00\x05\x02", io.EOF, proxyRefuses},
		{"", "\x05\x00\x05\x05", io.EOF, proxyCannotConnect},
		{"", "\x05\x00\x05\x06", io.EOF, proxyTimesOut},
		{"", "\x05\x00\x05\xf0", io.EOF, proxyCannotConnect}, // as Tor sends
	} {
		err := talkSOCKS(replying(tc.replies, tc.then), tc.user, "a.example")
		if v, ok := errors.AsType[*proxyVerdict](err); ok {
			err = v.kind
		}
		if err != tc.want {
			t.Errorf("%q: %v, want %v", tc.replies, err, tc.want)
		}
	}
}

func TestSOCKSConversationEndsWithItsContext(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	addr := receiver(t, func(c net.Conn) {
		c.Read(make([]byte, 1))
		cancel()
		discard(c)
	})
	d := newProxyDialer(Options{Proxy: &Proxy{scheme: "socks5", address: addr.String()}})
	if _, err := d.connect(ctx, destination{host: "a.example", port: 80}, netip.Addr{}); err != faultProxyTimeout {
		t.Error(err)
	}
}

func FuzzSOCKSReplies(f *testing.F) {
	f.Add("\x05\x02\x01\x00\x05\x00\x00\x03\x00pp")
	f.Add("\x05\x00\x05\x00\x00\x04")
	f.Fuzz(func(t *testing.T, replies string) {
		if talkSOCKS(replying(replies, io.EOF), "u", "a.example") == nil && !strings.Contains(replies[2:], "\x05\x00") {
			t.Error("a tunnel without a reply of success")
		}
	})
}
