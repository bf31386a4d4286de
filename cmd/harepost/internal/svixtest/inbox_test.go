package svixtest

import (
	"bufio"
	"crypto/hmac"
	"crypto/sha1"
	"encoding/base64"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	standardwebhooks "github.com/standard-webhooks/standard-webhooks/libraries/go"

	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/test/svixuser"
)

// providerSecret suits each provider of these tests.
const providerSecret = "whsec_c2VjcmV0LW9mLXRoZS1wcm92aWRlcg=="

// A testInbox is an inbox with one endpoint and its receiver.
type testInbox struct {
	svixuser.Inbox
	ep      svixuser.Resource
	handler *svixuser.Receiver
}

// serveInbox is serve with an account and its inbox.
func serveInbox(t *testing.T, provider string, flags ...string) (*testServer, testInbox) {
	t.Helper()
	s, _ := serve(t, flags...)
	return s, newTestInbox(s.newAccount(), provider)
}

func newTestInbox(org svixuser.Resource, provider string, members ...string) testInbox {
	org.T.Helper()
	if provider != "none" {
		members = append(members, svixuser.Member("secret", providerSecret))
	}
	in, r := org.NewInbox(provider, members...), svixuser.NewReceiver(org.T, 200)
	return testInbox{in, in.NewEndpoint(r.URL), r}
}

// mirror returns the inbox's application under the console's routes.
func (in testInbox) mirror() svixuser.Resource { return in.Root().Child("/v1/fan-out/app", in.ID) }

// push sends a request as GitHub does. Further headers replace its own.
func (in testInbox) push(key, body string, headers ...string) svixuser.Response {
	in.T.Helper()
	return in.Public.Do("POST", "", body, append(svixuser.GitHubHeaders(providerSecret, key, body), headers...)...)
}

// signedWith sends a request without a key, with the signature of a secret.
func (in testInbox) signedWith(secret string) svixuser.Response {
	in.T.Helper()
	return in.push("", "{}", svixuser.GitHubHeaders(secret, "", "{}")...)
}

// newest returns the newest request that has made no message.
func (in testInbox) newest() svixuser.Response {
	in.T.Helper()
	list := in.Settings.Read("/request")
	return list.Require(len(list.Items()) > 0, "want a request").Items()[0]
}

// requestText returns a POST without a Content-Type.
func requestText(path, body string, headers ...string) string {
	text := fmt.Sprintf("POST %s HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n", path, len(body))
	for pair := range slices.Chunk(headers, 2) {
		text += pair[0] + ": " + pair[1] + "\r\n"
	}
	return text + "\r\n" + body
}

// exchangeText sends requests on one connection, and returns the first status of each.
func exchangeText(t *testing.T, address string, requests ...string) (statuses []int) {
	t.Helper()
	conn, err := net.Dial("tcp", address)
	must.NoError(t, err)
	defer conn.Close()
	must.NoError(t, conn.SetDeadline(time.Now().Add(cmdtest.Timeout)))
	r := bufio.NewReader(conn)
	for _, text := range requests {
		_, err := io.WriteString(conn, text)
		must.NoError(t, err)
		res, err := http.ReadResponse(r, nil)
		must.NoError(t, err)
		must.NoError(t, res.Body.Close())
		statuses = append(statuses, res.StatusCode)
	}
	return statuses
}

// The handler gets the exact method, query, content type and body. It gets no cookie, and no incoming webhook-* or
// svix-* header.
func TestInboxForwardsTheExactRequest(t *testing.T) {
	s, in := serveInbox(t, "github")
	in.ep.Patch("", `{"url":"%s?own=1"}`, in.handler.URL).Is(200)
	const gzipped = "\x1f\x8b\x08\x00\x00\x00\x00\x00\x00\x03\xab\xae\x05\x00\x43\xbf\xa6\xa3\x02\x00\x00\x00"
	forged := []string{
		"Cookie", "a=forged", "Authorization", "Bearer forged", "X-Forwarded-For", "forged", "X-Harepost-Attempt", "forged",
		"Webhook-Id", "forged", "Webhook-Signature", "v1,forged", "Svix-Id", "forged", "Svix-Timestamp", "forged", "Svix_Signature", "forged",
	}
	for _, c := range []struct{ method, query, contentType, encoding, body string }{
		{"POST", "?b=%2f+x&a&consistency=stale", "application/json", "", "{ \"b\": 1.50,\r\n\"a\":9007199254740993 }\n"},
		{"PUT", "", "application/json; charset=UTF-8", "", `[{"a":1},2]`},
		{"POST", "", "application/json", "", `{"cut`},
		{"POST", "", "application/x-www-form-urlencoded", "", "b=%7e+1&a="},
		{"POST", "", "multipart/form-data; boundary=b", "", "--b\r\ncontent-disposition: form-data; name=a\r\n\r\n1\r\n--b--\r\n"},
		{"POST", "", "text/xml", "", "<a>\xe9</a>"},
		{"POST", "", "", "", ""},
		{"POST", "", "application/octet-stream; p=" + strings.Repeat("x", 300), "", strings.Repeat("\x00\xff\x80", 10_000)},
		{"POST", "", "application/json", "gzip", gzipped},
	} {
		headers := slices.Concat(svixuser.GitHubHeaders(providerSecret, "", c.body), forged, []string{"User-Agent", "GitHub-Hookshot/1"})
		if c.contentType != "" {
			headers = append(headers, "Content-Type", c.contentType, "Content-Encoding", c.encoding)
		}
		msg := in.Message(in.Public.Do(c.method, c.query, c.body, headers...))
		got := in.handler.AwaitMessage(msg).SignedBy(in.ep.Secret()).SignedAsGitHub(providerSecret)
		must.Equal(t, "request",
			[]string{got.Method, got.RequestURI, strings.Join(got.Header["Content-Type"], "|"), got.Header.Get("Content-Encoding"), got.Body},
			[]string{c.method, "/hooks?own=1" + strings.Replace(c.query, "?", "&", 1), c.contentType, c.encoding, c.body})
		must.Equal(t, "headers", [][]string{got.Header["X-Github-Event"], got.Header["User-Agent"]}, [][]string{{"push"}, {"GitHub-Hookshot/1"}})
		must.Equal(t, fmt.Sprint("a forged header is among ", got.Header), strings.Contains(fmt.Sprint(got.Header), "forged"), false)
		msg.Read("").Has(`{"eventType":"push"}`)
		in.mirror().Read("/msg/"+msg.ID+"/request").Has(`{"bodyBase64":%q}`, base64.StdEncoding.EncodeToString([]byte(c.body)))
	}
	in.Read("/msg").Count(9)
	s.stopAndCheck()
}

// The server reuses a connection's buffers for its next request.
func TestRequestsOfOneConnectionKeepTheirOwnValues(t *testing.T) {
	s, in := serveInbox(t, "github")
	const rounds = 10
	var requests []string
	for i := range rounds {
		n := strconv.Itoa(i)
		for _, secret := range []string{providerSecret, providerSecret, "wrong"} {
			headers := append(svixuser.GitHubHeaders(secret, n, n), "Cookie", "a="+n, "X-Number-"+n, n)
			requests = append(requests, requestText(in.Public.Path+"?"+n, n, headers...))
		}
	}
	must.Equal(t, "statuses", exchangeText(t, s.address, requests...), slices.Repeat([]int{200, 200, 401}, rounds))
	for i, entry := range in.Settings.Read("/request").Count(2 * rounds).Items() {
		if n := strconv.Itoa(rounds - 1 - i/2); i%2 == 1 {
			entry.Has(`{"outcome":"duplicate","eventId":%q}`, n)
		} else {
			sample := entry.Field("request").Has(`{"query":%q,"body":%q}`, n, n)
			sample.Require(strings.Contains(fmt.Sprint(sample.Object), "name:X-Number-"+n+" value:"+n), "want the header of request %s", n)
		}
	}
	for i := range rounds {
		got := in.handler.Await(i + 1)
		must.Equal(t, "query and header", []string{got.URL.RawQuery, got.Header.Get("X-Number-" + got.Body)}, []string{got.Body, got.Body})
		must.Equal(t, "content type", got.Header["Content-Type"], nil)
	}
}

func TestInboxAcceptsItsProvidersLargestBody(t *testing.T) {
	harnesstest.Long(t)
	s, in := serveInbox(t, "github", "--max-data-bytes=0", svixuser.EncryptionFlag(t))
	body := svixuser.RandomBase64(25 << 20)[:25<<20]
	in.push("1", body+"x", "Expect", "100-continue").Is(413).Mentions("--max-inbox-bytes")
	got := in.handler.AwaitMessage(in.Message(in.push("1", body))).SignedAsGitHub(providerSecret)
	must.Equal(t, "the body is unchanged", got.Body == body, true)
	s.stopAndCheck()
}

func TestBodyLimitFollowsTheProviderUnlessTheFlagIsSet(t *testing.T) {
	s, github := serveInbox(t, "github")
	meta := github.Org().NewInbox("meta")
	source := github.Root().Child("", "ingest/api/v1/source").Post("", `{"name":"Code","type":"github","config":{}}`).Is(201)
	wantLimit := func(public svixuser.Resource, limit int) {
		t.Helper()
		announce := func(size int) int {
			head := fmt.Sprintf("POST %s HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\nExpect: 100-continue\r\n\r\n", public.Path, size)
			return exchangeText(t, s.address, head)[0]
		}
		must.Equal(t, "statuses above and at the limit", []int{announce(limit + 1), announce(limit)}, []int{413, 100})
	}
	wantLimit(github.Public, 25<<20)
	wantLimit(github.At(source.Text("ingestUrl")), 25<<20)
	wantLimit(meta.Public, 4<<20)
	must.Equal(t, "a warning of the limit", strings.Contains(github.Settings.Read("").Body, "--max-inbox-bytes"), false)

	s.restart("--max-inbox-bytes=5MiB")
	wantLimit(github.Public, 5<<20)
	wantLimit(meta.Public, 5<<20)
	github.Settings.Read("").Mentions("--max-inbox-bytes")
}

func stripeSignature(at time.Time, body string) string {
	return fmt.Sprintf("t=%d,v1=%s", at.Unix(), svixuser.HexMAC(providerSecret, fmt.Sprint(at.Unix(), ".", body)))
}

// Each attempt is signed in the provider's format, with the present time.
func TestRetryIsSignedWithThePresentTime(t *testing.T) {
	t.Parallel()
	s := newServer(t, svixuser.Retries("1h"))
	s.advance(-day)
	s.start()
	in := newTestInbox(s.newAccount(), "stripe")
	in.handler.Respond(500, 200)
	const body = `{"id":"evt_1","type":"invoice.paid"}`
	in.Public.Do("POST", "", body, "Stripe-Signature", stripeSignature(s.now().Add(-time.Hour), body)).Is(401)
	in.newest().Has(`{"code":"old_timestamp"}`).Mentions("clock")
	msg := in.Message(in.Public.Do("POST", "", body, "Stripe-Signature", stripeSignature(s.now(), body)))
	msg.Read("").Has(`{"eventId":"evt_1","eventType":"invoice.paid"}`)
	msg.AwaitAttempts(1)
	before := time.Now().Unix()
	s.advance(day)
	got := in.handler.Await(2).Header["Stripe-Signature"]
	var at int64
	_, err := fmt.Sscanf(strings.Join(got, ""), "t=%d,", &at)
	must.NoError(t, err)
	must.Equal(t, "signature", got, []string{stripeSignature(time.Unix(at, 0), body)})
	must.Equal(t, "it has the time of the retry", before <= at && at <= time.Now().Unix(), true)
}

// standardHeaders returns the headers of Standard Webhooks with a prefix.
func standardHeaders(t *testing.T, prefix, id, body string) []string {
	signer, err := standardwebhooks.NewWebhook(providerSecret)
	must.NoError(t, err)
	now := time.Now()
	signature, err := signer.Sign(id, now, []byte(body))
	must.NoError(t, err)
	return []string{prefix + "id", id, prefix + "timestamp", fmt.Sprint(now.Unix()), prefix + "signature", signature}
}

func TestStandardWebhooksListBothSignaturesOverOneID(t *testing.T) {
	_, in := serveInbox(t, "clerk")
	for _, prefix := range []string{"webhook-", "svix-"} {
		msg := in.Message(in.Public.Do("POST", "", "{}", standardHeaders(t, prefix, prefix+"1", "{}")...))
		in.handler.AwaitMessage(msg).SignedBy(in.ep.Secret(), providerSecret)
		msg.Read("").Has(`{"eventId":"%s1"}`, prefix)
	}
}

func TestInboxEventTypesNeedNotExistAndSelectLongerOnes(t *testing.T) {
	s, in := serveInbox(t, "github")
	in.mirror().Patch("/endpoint/"+in.ep.ID, `{"eventTypes":["pull_request","orders/create"]}`).Is(200)
	send := func(event, body string) svixuser.Resource {
		return in.Message(in.push("", body, "X-GitHub-Event", event))
	}
	opened, order := send("pull_request", `{"action":"opened"}`), send("orders/create", "{}")
	send("pull_request_review", `{"action":"submitted"}`)
	opened.Read("").Has(`{"eventType":"pull_request.opened"}`)
	in.mirror().Read("/msg?event_types=orders/create").Lists(order.ID).Only().Has(`{"eventType":"orders.create"}`)

	late := svixuser.NewReceiver(t, 200)
	s.advance(time.Second)
	s.runTask(in.NewEndpoint(late.URL, `"eventTypes":["pull_request"]`), "/replay-missing", "").Has(`{"messagesSent":1}`)
	in.Settle()
	in.handler.Got(opened, order)
	late.Got(opened)
	late.Await(1).SignedAsGitHub(providerSecret)
}

// A provider's secret signs only what the inbox has verified and no script has changed. Neither the provider's
// signature nor its token goes to a restricted endpoint.
func TestProofOfOriginIsOnlyForVerifiedRequestsAndChosenURLs(t *testing.T) {
	for provider, c := range map[string]struct {
		members, proof []string // proof has the headers that carry it
		headers        func(t *testing.T) []string
	}{
		"github": {nil, []string{svixuser.GitHubSignature, "X-Hub-Signature"}, func(*testing.T) []string {
			return append(svixuser.GitHubHeaders(providerSecret, "", "{}"), "X-Hub-Signature", "sha1=00")
		}},
		"gitlab-token": {nil, []string{"X-Gitlab-Token"}, func(*testing.T) []string { return []string{"X-Gitlab-Token", providerSecret} }},
		"custom": {[]string{`"rules":{"check":"token","header":"Authorization"}`}, []string{"Authorization"}, func(*testing.T) []string {
			return []string{"Authorization", "Bearer " + providerSecret}
		}},
		"svix": {nil, nil, func(t *testing.T) []string { return standardHeaders(t, "svix-", svixuser.RandomBase64(9), "{}") }},
	} {
		t.Run(provider, func(t *testing.T) {
			s, _ := serve(t, allowCustomers)
			in := newTestInbox(s.newAccount(), provider, c.members...)
			receive := func() svixuser.Resource { return in.Message(in.Public.Do("POST", "", "{}", c.headers(t)...)) }
			check := func(what string, msg svixuser.Resource, hasProof bool, warning string) {
				t.Helper()
				got, keys := in.handler.AwaitMessage(msg), []string{in.ep.Secret()}
				for _, name := range c.proof {
					must.Equal(t, what+" has "+name, got.Header.Get(name) != "", hasProof)
				}
				if hasProof && c.proof == nil {
					keys = append(keys, providerSecret)
				}
				got.SignedBy(keys...)
				wantWarning(msg.AwaitAttempts(1).Only(), warning)
			}
			check("a verified request", receive(), true, "")
			check("a message of the API", in.Send("push"), false, "")
			check("a test event", in.Child("/msg", in.ep.Post("/send-test", `{"eventType":"svix.ping"}`).Is(202).Text("id")), false, "")
			check("an example", in.Child("/msg", in.ep.Post("/send-example", `{"eventType":"svix.ping"}`).Is(200).Text("id")), false, "")

			for _, statements := range []string{`w.payload.a = 1`, `w.url += "/other"`, `w.headers["X-Github-Event"] = "other"`, `w.method = "PUT"`} {
				setScript(in.ep, "%s", statements)
				check("a request after "+statements, receive(), false, "the transformation has changed the request")
			}
			setScript(in.ep, `if (JSON.stringify(w).includes(%q)) throw new Error("the script has the token")`, providerSecret)
			check("a request that a script has only read", receive(), true, "")
			in.ep.Patch("/transformation", `{"enabled":false}`).Is(204)

			url := in.handler.URL + "/customer"
			in.ep.As(in.CustomerToken()).Patch("", `{"url":%q}`, url).Is(200).Has(`{"restricted":true}`)
			check("a request to a customer's URL", receive(), false, "the endpoint is restricted")
			in.ep.Patch("", `{"url":%q,"trustUrl":true}`, url).Is(200)
			check("a request to an approved URL", receive(), true, "")
		})
	}
}

func TestUncheckedRequestIsNeverSigned(t *testing.T) {
	_, in := serveInbox(t, "none")
	// The body is what the server stores for a verified POST of "{}".
	const body = "\xff\x3b\xa6\x10\xcd\x74\xe9\x58\x82\x1f\xb7\x4c\x95\x0e\xd3\x6b\x0a\x01\x01\x04POST\x00\x00\x00{}"
	msg := in.Message(in.Public.Do("POST", "", body))
	msg.AwaitAttempts(1)
	in.Settings.Patch("", `{"provider":"github","secret":%q}`, providerSecret).Is(200)
	msg.Resend(in.ep)
	for n := 1; n <= 2; n++ {
		got := in.handler.Await(n).SignedBy(in.ep.Secret())
		must.Equal(t, "body and signature", []string{got.Body, got.Header.Get(svixuser.GitHubSignature)}, []string{body, ""})
	}
}

func TestHandshakesGetTheirResponseAndMakeNoMessage(t *testing.T) {
	s, slack := serveInbox(t, "slack")
	zoom, meta := newTestInbox(slack.Org(), "zoom"), newTestInbox(slack.Org(), "meta", `"verifyToken":"proof"`)
	signed := func(in testInbox, prefix, secret, body string) svixuser.Response {
		at := fmt.Sprint(s.now().Unix())
		return in.Public.Do("POST", "", body, prefix+"Request-Timestamp", at, prefix+"Signature", "v0="+svixuser.HexMAC(secret, "v0:"+at+":"+body))
	}
	const validation = `{"event":"endpoint.url_validation","payload":{"plainToken":"text"}}`
	signed(zoom, "X-Zm-", "wrong", validation).Is(401)
	signed(zoom, "X-Zm-", providerSecret, validation).Is(200).Has(`{"encryptedToken":%q}`, svixuser.HexMAC(providerSecret, "text"))
	challenge := signed(slack, "X-Slack-", providerSecret, `{"type":"url_verification","challenge":"<b>"}`).Is(200)
	must.Equal(t, "Slack's challenge", []string{challenge.Body, challenge.Header.Get("Content-Security-Policy")}, []string{"<b>", "sandbox"})
	const subscribe = "?hub.mode=subscribe&hub.challenge=42&hub.verify_token="
	meta.Public.Get(subscribe + "wrong").Is(403)
	meta.newest().Field("request").Has(`{"query":"%s(hidden)"}`, subscribe[1:])
	must.Equal(t, "Meta's challenge", meta.Public.Read(subscribe+"proof").Body, "42")
	for _, in := range []testInbox{slack, zoom, meta} {
		in.newest().Has(`{"outcome":"handshake","status":200}`)
		in.Public.Do("HEAD", "", "").Is(200)
		in.Read("/msg").Lists()
	}
	must.Equal(t, "handshakes", slack.Metric(`harepost_inbox_requests_total{outcome="handshake"}`), 6)
}

func TestTwilioIsVerifiedWithThePublicURLAndSignedWithTheHandlers(t *testing.T) {
	const base, form = "https://in.example.test/hooks", "To=%2B1&Body=hi"
	_, in := serveInbox(t, "twilio", "--inbox-url", base)
	sign := func(url string) string {
		mac := hmac.New(sha1.New, []byte(providerSecret))
		mac.Write([]byte(url + "?a=%20" + "BodyhiTo+1"))
		return base64.StdEncoding.EncodeToString(mac.Sum(nil))
	}
	send := func(path, signedURL string) svixuser.Response {
		return in.At(path).Do("POST", "?a=%20", form, "Content-Type", "application/x-www-form-urlencoded", "X-Twilio-Signature", sign(signedURL))
	}
	url := in.Settings.Read("").Mentions(base + "/in/").Text("url")
	stripped := strings.TrimPrefix(url, base)
	for _, path := range []string{in.Public.Path, stripped} { // a proxy may remove the sub-path
		for _, signedURL := range []string{url, strings.Replace(url, ".test", ".test:443", 1)} {
			got := in.handler.AwaitMessage(in.Message(send(path, signedURL).Mentions("<Response></Response>")))
			must.Equal(t, "signature", got.Header["X-Twilio-Signature"], []string{sign(in.handler.URL)})
		}
	}
	send(stripped, "https://other.example.test"+stripped).Is(401)
	in.newest().Has(`{"code":"wrong_url"}`).Mentions("https://in.example.test").Mentions("--inbox-url")
	in.At("/hooks/metrics").As(svixuser.AdminToken).Get("").Is(404)
}
