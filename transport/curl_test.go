package transport

import (
	"bytes"
	"maps"
	"net"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/harepost/harepost/test/harnesstest"
)

// oddResponses are responses with faults that clients disagree about.
var oddResponses = map[string]string{
	"closed after the status line":  "HTTP/1.1 200 OK\r\n",
	"closed inside a header":        "HTTP/1.1 503 No\r\nContent-Le",
	"closed inside the status line": "HTTP/1.1 200 OK",
	"two lengths":                   "HTTP/1.1 200 OK\r\nContent-Length: 2\r\nContent-Length: 3\r\n\r\nabc",
	"length in a list":              "HTTP/1.1 200 OK\r\nContent-Length: 2, 2\r\n\r\nok",
	"length beyond numbers":         "HTTP/1.1 200 OK\r\nContent-Length: 99999999999999999999999\r\n\r\nok",
	"length of letters":             "HTTP/1.1 200 OK\r\nContent-Length: abc\r\n\r\nok",
	"chunked and gzip":              "HTTP/1.1 200 OK\r\nTransfer-Encoding: gzip, chunked\r\n\r\n0\r\n\r\n",
	"chunked twice":                 "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nok\r\n0\r\n\r\n",
	"empty header name":             "HTTP/1.1 200 OK\r\n: x\r\nContent-Length: 2\r\n\r\nok",
	"header without colon":          "HTTP/1.1 200 OK\r\nfoo\r\nContent-Length: 2\r\n\r\nok",
	"folded header":                 "HTTP/1.1 200 OK\r\nX: a\r\n b\r\nContent-Length: 2\r\n\r\nok",
	"empty line first":              "\r\nHTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok",
	"two spaces":                    "HTTP/1.1  404 No\r\nContent-Length: 2\r\n\r\nok",
	"tab":                           "HTTP/1.1 200\tOK\r\nContent-Length: 2\r\n\r\nok",
	"no space":                      "HTTP/1.1 200OK\r\nContent-Length: 2\r\n\r\nok",
	"four digits":                   "HTTP/1.1 2000 OK\r\nContent-Length: 2\r\n\r\nok",
	"HTTP/2.0":                      "HTTP/2.0 200 OK\r\nContent-Length: 2\r\n\r\nok",
	"lower case":                    "http/1.1 200 ok\r\ncontent-length: 2\r\n\r\nok",
	"mixed line ends":               "HTTP/1.1 200 OK\nContent-Length: 2\r\n\r\nok",
	"interim with bare LF":          "HTTP/1.1 100 Continue\n\nHTTP/1.1 200 OK\nContent-Length: 2\n\nok",
	"204 with a body":               "HTTP/1.1 204 No\r\nContent-Length: 2\r\n\r\nok",
	"HTTP/1.0 until it closes":      "HTTP/1.0 500 No\r\n\r\nsorry",
}

// A status that curl reads is the attempt's status.
func TestStatusMatchesCurl(t *testing.T) {
	harnesstest.Need(t, "curl")
	responses := maps.Clone(oddResponses)
	for _, c := range harnesstest.ResponseCases(t) {
		responses[c.Name] = c.Response
	}
	tr, read := open(t), 0
	for _, name := range slices.Sorted(maps.Keys(responses)) {
		t.Run(name, func(t *testing.T) {
			addr := receiver(t, func(c net.Conn) {
				c.Read(make([]byte, 16<<10)) // a small request is one write
				send(responses[name])(c)
				closeWrite(c)
				discard(c)
			})
			var errors bytes.Buffer
			curl := exec.CommandContext(t.Context(), "curl", "-q", "--noproxy", "*", "-sS", "-m", "60", "-o", "/dev/null", "-w", "%{http_code}", "-d", "{}", "http://"+addr.String()+"/")
			curl.Stderr = &errors
			out, err := curl.Output()
			if err != nil {
				t.Logf("nothing to compare: %v, %s", err, strings.TrimSpace(errors.String()))
				return
			}
			read++
			want, _ := strconv.Atoi(string(out))
			if res := do(tr, to(addr, "POST", "/", "{}")); res.Status != want {
				t.Errorf("status %d (%s), curl reads %d", res.Status, res.Error(), want)
			}
		})
	}
	if read < len(responses)/2 {
		t.Errorf("curl read %d of %d responses: the comparison means nothing", read, len(responses))
	}
}
