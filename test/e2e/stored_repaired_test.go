package e2e

import (
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/must"
)

// Release 0.10.0 accepted URLs in brackets and PEM without its line ends. Each object that it has stored
// from such input still delivers, and its URL is accepted when a client writes it back.
func TestServerUsesWhatRelease0100HasRepaired(t *testing.T) {
	t.Parallel()
	root := cmdtest.Extract(t, "testdata/release-0.10.0/repaired.tar.gz")
	var stored struct {
		APIKey string `json:"api_key"`
		Inbox  string
	}
	text, err := os.ReadFile(filepath.Join(root, "expected.json"))
	must.NoError(t, err)
	must.NoError(t, json.Unmarshal(text, &stored))
	receiver := startRepairedReceiver(t, root)
	s := storedServer{t: t, APIKey: stored.APIKey}
	s.w = startWorld(t, "--data-dir", filepath.Join(root, "data"), "--egress-ca", filepath.Join(root, "cert.pem"))

	const erp = "/api/v1/app/acme/endpoint/erp"
	s.call(http.MethodPatch, erp, fmt.Sprintf(`{"url":%q}`, s.get(erp)["url"]), http.StatusOK)
	s.resume("flow:held", s.APIKey)
	for path, body := range map[string]string{
		"/v1/schedules/report/run": "", "/v2/publish/all": "{}", "/api/v1/app/acme/msg": `{"eventType":"a","payload":{}}`, stored.Inbox: "{}",
	} {
		s.mustSend(storedRequest{Method: http.MethodPost, Path: path, Send: json.RawMessage(body)})
	}
	const withCredential = " with a certificate Bearer granted"
	want := []string{"/callback ", "/endpoint?script" + withCredential, "/group ", "/inbox ", "/schedule" + withCredential, "/send" + withCredential}
	until(t, "every stored URL has its request", func() (bool, string) {
		got := slices.Sorted(slices.Values(receiver.received()))
		return slices.Equal(got, want), fmt.Sprintf("%q", got)
	})
}

// startRepairedReceiver grants tokens, and records the URL and the credentials of each other request.
func startRepairedReceiver(t *testing.T, root string) *fixedReceiver {
	pair, err := tls.LoadX509KeyPair(filepath.Join(root, "cert.pem"), filepath.Join(root, "key.pem"))
	must.NoError(t, err)
	r := &fixedReceiver{}
	server := newFixedServer(t, "127.0.0.1:18810", func(w http.ResponseWriter, req *http.Request) {
		switch {
		case req.URL.Path == "/token":
			io.WriteString(w, `{"access_token":"granted"}`)
		case len(req.TLS.PeerCertificates) == 1 && req.TLS.PeerCertificates[0].Equal(pair.Leaf):
			r.add(req.RequestURI + " with a certificate " + req.Header.Get("Authorization"))
		default:
			r.add(req.RequestURI + " " + req.Header.Get("Authorization"))
		}
	})
	server.TLS = &tls.Config{Certificates: []tls.Certificate{pair}, ClientAuth: tls.RequestClientCert}
	server.StartTLS()
	return r
}
