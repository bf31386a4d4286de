package e2e

import (
	"bufio"
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"crypto/sha512"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"hash"
	"io"
	"net"
	"net/http"
	"net/url"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/harepost/harepost/client/webhook"
	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/must"
)

// release030 holds data written by release 0.3.0; its README.md says how that ages.
const release030 = "testdata/release-0.3.0"

// Data directories and a scheduled backup with every kind of object open without loss. The server
// responds like the release that wrote them, also after a restart. Pending work arrives in its order,
// with the stored scripts, credentials and secrets, and no outbox row is accepted twice.
func TestServerOpensDataOfRelease030(t *testing.T) {
	t.Parallel()
	var openWith []string
	var adminToken, table string
	readExpected(t, release030, "open_with", &openWith)
	readExpected(t, release030, "admin_token", &adminToken)
	readExpected(t, release030, "outbox_table", &table)
	postgres := harnesstest.Postgres(t)
	forEachStored(t, release030, func(t *testing.T, name, dir string, flags ...string) {
		s := &stored030{storedWork: storedWork{storedServer: newStoredServer(t, name), adminToken: adminToken}}
		readExpected(t, release030, name, s)
		if len(s.Reads) < 90 || len(s.Deliveries) < 100 || len(s.Audit) < 90 || len(s.AcceptedRows) == 0 || len(s.Arrivals) < 25 ||
			len(s.Ordered) == 0 || s.killed && len(s.Acknowledged) == 0 {
			t.Fatalf("the expectations for %s are incomplete", name)
		}
		database := filepath.Base(dir)
		harnesstest.SQL(t, postgres.URL(), "CREATE DATABASE "+database)
		outbox := strings.Replace(postgres.URL(), "/postgres?", "/"+database+"?", 1)
		harnesstest.SQL(t, outbox, table+s.insertAcceptedRows())

		internet := startStoredInternet(t, release030)
		stream := serveConns(t, "127.0.0.1:0", func(net.Conn) {}) // its refused requests are in the data
		s.w = startWorld(t, slices.Concat(openWith, flags, []string{
			"--data-dir", dir, "--backup-to", dir + "-backups", "--admin-token", adminToken, "--egress-proxy", internet.proxy,
			"--source", outbox + "&account=shop", "--source", "nats://" + stream.String() + "?account=shop&stream=WEBHOOKS",
		})...)
		s.checkReceipts(outbox)
		s.compare()
		s.checkBackup()
		s.w.server.stop()
		s.w.server.start()
		s.compare()
		must.Equal(t, "the requests while all is paused", internet.arrivals(), map[string][]arrival{})
		s.release(internet)
		s.w.server.stop()
		s.checkArrivals(internet)
	})
}

// A stored030 is a server on one data directory of release 0.3.0.
type stored030 struct {
	storedWork
	AcceptedRows [][4]string `json:"accepted_rows"` // of the outbox: id, key, app and request
}

// A storedWork is a server on data of release 0.3.0 or later, which has an audit trail and paused work.
type storedWork struct {
	storedServer
	adminToken string

	StoreID    string `json:"store_id"`
	AuditUntil string `json:"audit_until"`
	Audit      []any

	Steps     []storedRequest            // they release the pending work
	Arrivals  map[string][]wantedArrival // by URL; sorted by their bodies, unless the URL is in Ordered
	Ordered   []string
	Repeating []string // URLs that may get further requests
}

// insertAcceptedRows returns SQL that restores the rows, as if their deletion had not been confirmed.
func (s *stored030) insertAcceptedRows() (sql string) {
	for _, row := range s.AcceptedRows {
		sql += fmt.Sprintf("INSERT INTO harepost_outbox (id, key, app, request) OVERRIDING SYSTEM VALUE VALUES (%s, '%s', nullif('%s', ''), $$%s$$);",
			row[0], row[1], row[2], row[3])
	}
	return sql
}

// checkReceipts checks that the server deletes those rows without accepting them again.
func (s *stored030) checkReceipts(outbox string) {
	until(s.t, "the outbox is empty", func() (bool, string) {
		return len(harnesstest.SQL(s.t, outbox, "SELECT id FROM harepost_outbox")) == 0, s.w.server.logs()
	})
	source := fetchJSON(s.t, s.w, "/v1/sources", s.adminToken)["data"].([]any)[0]
	wantUnchanged(s.t, "/v1/sources", map[string]any{"name": "harepost_outbox", "accepted": 0.0}, source)
}

// compare fails the test if the server's responses differ from the stored data.
func (s *stored030) compare() {
	s.compareReads()
	all := s.listDeliveries(url.Values{})
	ticks := s.listDeliveries(url.Values{"schedule_id": {"tick"}})
	s.compareDeliveries(slices.DeleteFunc(all, func(id string) bool { return slices.Contains(ticks, id) }))
	s.compareAccount()
	s.checkWaiting()
}

// compareReads repeats the stored requests, and reads the audit trail.
func (s *storedWork) compareReads() {
	for _, r := range s.Reads {
		if got, ok := s.reread(r, s.payloadAge()); ok {
			wantUnchanged(s.t, r.Path, r.Body, got)
		}
	}
	var trail []any
	for query := (url.Values{"limit": {"100"}, "until": {s.AuditUntil}}); ; {
		page := fetchJSON(s.t, s.w, "/v1/audit?"+query.Encode(), s.adminToken)
		trail = append(trail, page["data"].([]any)...)
		cursor, more := page["next_cursor"].(string)
		if query.Set("cursor", cursor); !more {
			break
		}
	}
	wantUnchanged(s.t, "/v1/audit", s.Audit, trail)
}

// checkWaiting checks what the release has not counted: the deliveries that wait for an order.
func (s *stored030) checkWaiting() {
	path := "/v1/conditions?kind=endpoint_blocked"
	wantUnchanged(s.t, path, []any{map[string]any{"count": 2.0}}, s.get(path)["data"])
	until(s.t, "the accounts' pending deliveries add up to the server's", func() (bool, string) {
		sum := 0.0
		for _, a := range fetchJSON(s.t, s.w, "/v1/accounts", s.adminToken)["data"].([]any) {
			sum += fetchJSON(s.t, s.w, fmt.Sprint("/v1/stats?account_id=", a.(map[string]any)["account_id"]), s.adminToken)["pending"].(float64)
		}
		total := fetchJSON(s.t, s.w, "/v1/stats", s.adminToken)["pending"]
		return sum == total, fmt.Sprint(sum, " of ", total)
	})
}

// checkBackup checks that the store keeps its identity, and can be backed up.
func (s *storedWork) checkBackup() {
	var backups map[string]any
	until(s.t, "a backup has ended", func() (bool, string) {
		backups, _ = fetchJSON(s.t, s.w, "/v1/stats", s.adminToken)["backups"].(map[string]any)
		return backups["last"] != nil || backups["error"] != nil, fmt.Sprint(backups)
	})
	wantUnchanged(s.t, "/v1/stats", map[string]any{"store_id": s.StoreID, "error": nil}, backups)
}

// release lets the pending work run, and waits for its requests.
func (s *storedWork) release(internet *storedInternet) {
	for _, step := range s.Steps {
		s.mustSend(step)
	}
	until(s.t, "all requests have arrived", func() (bool, string) {
		arrived := internet.arrivals()
		for target, wanted := range s.Arrivals {
			if len(arrived[target]) < len(wanted) {
				return false, fmt.Sprintf("%s has %d of %d\n%s", target, len(arrived[target]), len(wanted), s.w.server.logs())
			}
		}
		return true, ""
	})
}

// checkArrivals checks every request that the server has made.
func (s *storedWork) checkArrivals(internet *storedInternet) {
	for target, got := range internet.arrivals() {
		wanted := s.Arrivals[target]
		if len(got) > len(wanted) && !slices.Contains(s.Repeating, target) {
			s.t.Errorf("%s got %d requests, want %d", target, len(got), len(wanted))
			continue
		}
		if !slices.Contains(s.Ordered, target) {
			slices.SortFunc(got, func(a, b arrival) int { return bytes.Compare(a.body, b.body) })
		}
		for i, want := range wanted {
			if problems := slices.Concat(want.checkContent(got[i]), want.checkSignatures(got[i])); len(problems) > 0 {
				s.t.Errorf("request %d to %s: %q\n%v\n%s", i, target, problems, got[i].header, got[i].body)
			}
		}
	}
}

// A wantedArrival describes a request. Its empty fields are not checked.
type wantedArrival struct {
	Method, Body, Client string
	JSON                 any
	Headers, Form        map[string]string // a header without a value must be absent
	Binary               []byte            `json:"body_base64"`
	LacksText            string            `json:"lacks_text"`
	Assertion            []any             // the header and the claims of the form's client_assertion

	Secret       string // of the standard signature
	StripeSecret string `json:"stripe_secret"`
	OwnSecret    string `json:"own_secret"` // of the account's signature format
	QStashKey    string `json:"qstash_key"`
}

func (want wantedArrival) checkContent(got arrival) (problems []string) {
	check := func(what, got, want string) {
		if want != "" && got != want {
			problems = append(problems, fmt.Sprintf("%s is %q, want %q", what, got, want))
		}
	}
	check("the method", got.method, want.Method)
	check("the body", string(got.body), want.Body)
	check("the body", string(got.body), string(want.Binary))
	check("the client's certificate", got.client, want.Client)
	for name, value := range want.Headers {
		if got.header.Get(name) != value {
			problems = append(problems, fmt.Sprintf("%s is %q, want %q", name, got.header.Get(name), value))
		}
	}
	if want.LacksText != "" && strings.Contains(string(got.body), want.LacksText) {
		problems = append(problems, "the body has "+want.LacksText)
	}
	form, _ := url.ParseQuery(string(got.body))
	for name, value := range want.Form {
		check(name, form.Get(name), value)
	}
	if want.Assertion != nil {
		problems = append(problems, changed("assertion", want.Assertion, decodeJWT(form.Get("client_assertion")))...)
	}
	if want.JSON != nil {
		var body any
		if err := json.Unmarshal(got.body, &body); err != nil {
			return append(problems, err.Error())
		}
		problems = append(problems, changed("body", want.JSON, body)...)
	}
	return problems
}

// decodeJWT returns the header and the claims of a token, or nil if it is malformed.
func decodeJWT(token string) []any {
	parts := strings.Split(token, ".")
	if len(parts) != 3 {
		return nil
	}
	decoded := make([]any, 2)
	for i := range decoded {
		text, err := base64.RawURLEncoding.DecodeString(parts[i])
		if err != nil || json.Unmarshal(text, &decoded[i]) != nil {
			return nil
		}
	}
	return decoded
}

func (want wantedArrival) checkSignatures(got arrival) (problems []string) {
	mac := func(newHash func() hash.Hash, key, text string) []byte {
		h := hmac.New(newHash, []byte(key))
		io.WriteString(h, text)
		return h.Sum(nil)
	}
	if want.Secret != "" {
		if err := webhook.VerifyStandard(got.header, got.body, []string{want.Secret}, time.Hour, time.Now()); err != nil {
			problems = append(problems, err.Error())
		}
	}
	if want.OwnSecret != "" { // as in NAME=TIMESTAMP;sig=HEX
		parts := strings.Split(got.header.Get("X-Acme-Signature"), ";")
		_, timestamp, _ := strings.Cut(parts[0], "=")
		if !slices.Contains(parts, "sig="+hex.EncodeToString(mac(sha512.New, want.OwnSecret, timestamp+":"+string(got.body)))) {
			problems = append(problems, "the signature in the account's format is wrong")
		}
	}
	if want.StripeSecret != "" { // as in t=TIMESTAMP,v1=HEX
		parts := strings.Split(got.header.Get("Stripe-Signature"), ",")
		timestamp := strings.TrimPrefix(parts[0], "t=")
		if !slices.Contains(parts, "v1="+hex.EncodeToString(mac(sha256.New, want.StripeSecret, timestamp+"."+string(got.body)))) {
			problems = append(problems, "Stripe-Signature is wrong")
		}
		seconds, _ := strconv.ParseInt(timestamp, 10, 64)
		if time.Since(time.Unix(seconds, 0)) > time.Hour {
			problems = append(problems, "Stripe-Signature is not new")
		}
	}
	if want.QStashKey != "" {
		token := got.header.Get("Upstash-Signature")
		signed := token[:max(strings.LastIndexByte(token, '.'), 0)]
		if token != signed+"."+base64.RawURLEncoding.EncodeToString(mac(sha256.New, want.QStashKey, signed)) {
			problems = append(problems, "Upstash-Signature is wrong")
		}
	}
	return problems
}

// A storedInternet is the server's proxy. It plays every receiver and the token server itself, so
// the stored URLs need no address.
type storedInternet struct {
	proxy string // its URL
	tls   *tls.Config

	mu      sync.Mutex
	arrived map[string][]arrival // by URL
}

type arrival struct {
	inboxRequest
	client string // the name in its certificate
}

func startStoredInternet(t *testing.T, folder string) *storedInternet {
	var identity, ca string
	readExpected(t, folder, "receiver_identity", &identity)
	readExpected(t, folder, "ca", &ca)
	pair, err := tls.X509KeyPair([]byte(identity), []byte(identity))
	must.NoError(t, err)
	in := &storedInternet{
		tls:     &tls.Config{Certificates: []tls.Certificate{pair}, ClientAuth: tls.VerifyClientCertIfGiven, ClientCAs: x509.NewCertPool()},
		arrived: map[string][]arrival{},
	}
	in.tls.ClientCAs.AppendCertsFromPEM([]byte(ca))
	in.proxy = "http://" + serveConns(t, "127.0.0.1:0", func(c net.Conn) { in.serve(c, "", "") }).String()
	return in
}

// serve responds to the requests of a connection. origin and client are set inside a tunnel.
func (in *storedInternet) serve(c net.Conn, origin, client string) {
	for reader := bufio.NewReader(c); ; {
		r, err := http.ReadRequest(reader)
		if err != nil {
			return
		}
		if r.Method == http.MethodConnect {
			io.WriteString(c, "HTTP/1.1 200 OK\r\n\r\n")
			tunnel := tls.Server(c, in.tls)
			if tunnel.Handshake() != nil {
				return
			}
			if chain := tunnel.ConnectionState().PeerCertificates; len(chain) > 0 {
				client = chain[0].Subject.CommonName
			}
			in.serve(tunnel, "https://"+r.URL.Hostname(), client)
			return
		}
		body, err := io.ReadAll(r.Body)
		if err != nil {
			return
		}
		response := "ok"
		if r.Host == "login.example.test" {
			response = fmt.Sprintf(`{"access_token":"token-for-%s","token_type":"Bearer","expires_in":3600}`, path.Base(r.URL.Path))
		}
		if r.Host != "operations.example.test" { // its operational webhooks depend on the date
			in.mu.Lock()
			in.arrived[origin+r.RequestURI] = append(in.arrived[origin+r.RequestURI], arrival{inboxRequest{method: r.Method, header: r.Header, body: body}, client})
			in.mu.Unlock()
		}
		fmt.Fprintf(c, "HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%s", len(response), response)
	}
}

// arrivals returns a copy of the requests so far.
func (in *storedInternet) arrivals() map[string][]arrival {
	in.mu.Lock()
	defer in.mu.Unlock()
	copied := map[string][]arrival{}
	for target, requests := range in.arrived {
		copied[target] = slices.Clone(requests)
	}
	return copied
}
