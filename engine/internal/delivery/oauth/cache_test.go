package oauth

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/harepost/harepost/internal/credential"
	"github.com/harepost/harepost/internal/targeturl"
	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/transport"
)

// A server takes a second for each request. In its body, # is the request's number.
type server struct {
	*Cache
	t      *testing.T
	source Source

	status   int
	body     string
	rawBody  []byte // if set, in place of body
	header   http.Header
	accepts  string // if set, the only Authorization that it takes
	refusal  string // the body of the 400 for any other; without it the status is 401
	requests []url.Values
}

func run(t *testing.T, body string, test func(*server)) {
	synctest.Test(t, func(t *testing.T) {
		s := &server{t: t, status: 200, body: body}
		s.Cache, s.source.OAuth = New(s.respond), &credential.OAuth{
			TokenURL: targeturl.Target{URL: "https://login.example/token", Scheme: "https", Host: "login.example", Port: 443},
			ClientID: "a", ClientSecret: "s+t", Grant: credential.ClientCredentials, AuthMethod: credential.SecretBasic,
		}
		test(s)
	})
}

func (s *server) respond(req *transport.Request, res *transport.Result) {
	form, _ := url.ParseQuery(string(req.Body))
	s.requests = append(s.requests, form)
	time.Sleep(time.Second)
	res.Status, res.Outcome = s.status, transport.Delivered
	body := s.body
	if s.accepts != "" && !slices.Contains(req.Headers, transport.Header{Name: "Authorization", Value: s.accepts}) {
		if res.Status = 401; s.refusal != "" {
			res.Status, body = 400, s.refusal
		}
	}
	if res.Status != 200 {
		res.Outcome = transport.Failed
	}
	res.Response = &transport.Response{Header: s.header, Body: []byte(strings.ReplaceAll(body, "#", fmt.Sprint(len(s.requests))))}
	if s.rawBody != nil {
		res.Response.Body = s.rawBody
	}
}

// want gets a token, whose value or error must end with text.
func (s *server) want(refused *Token, text string) *Token {
	s.t.Helper()
	token, failure := s.Get(&s.source, refused)
	if failure != nil && !strings.HasSuffix(failure.Detail, text) || failure == nil && token.Authorization != "Bearer "+text {
		s.t.Errorf("got %+v and %+v, want %s", token, failure, text)
	}
	return token
}

func (s *server) wantTogether(refused *Token, text string) {
	var all sync.WaitGroup
	for range 50 {
		all.Go(func() { s.want(refused, text) })
	}
	all.Wait()
}

// A credential has one token request at a time.
func TestConcurrentAttemptsMakeOneRequest(t *testing.T) {
	run(t, `{"access_token":"t#"}`, func(s *server) {
		s.wantTogether(nil, "t1")
		s.wantTogether(s.want(nil, "t1"), "t2")
	})
}

func TestTokenIsRenewedBeforeItExpires(t *testing.T) {
	for body, renewal := range map[string]time.Duration{
		`{"access_token":"t#","expires_in":100}`: 90 * time.Second, `{"access_token":"t#","expires_in":"100"}`: 90 * time.Second,
		`access_token=t#&expires_in=100`: 90 * time.Second, `{"access_token":"t#"}`: 59 * time.Minute, `{"access_token":"t#","expires_in":1e30}`: 24*time.Hour - time.Minute,
	} {
		run(t, body, func(s *server) {
			s.want(nil, "t1")
			time.Sleep(renewal - 2*time.Second)
			s.want(nil, "t1")
			time.Sleep(time.Second)
			s.want(nil, "t2")
		})
	}
}

func TestFailureKeepsAValidTokenAndIsRemembered(t *testing.T) {
	run(t, `{"access_token":"t#","expires_in":100}`, func(s *server) {
		s.want(nil, "t1")
		s.status, s.body = 503, `{"error":"busy","error_description":"no s%2Bt\n#"}`
		time.Sleep(90 * time.Second)
		s.want(nil, "t1")
		time.Sleep(10 * time.Second)
		s.wantTogether(nil, "the token server https://login.example responded with 503: busy: no *** 3")
		s.status, s.body = 200, `{"access_token":"a\r\nB: c"}`
		s.want(nil, "*** 3")
		time.Sleep(retryAfter)
		s.want(nil, "not printable ASCII of at most 12288 bytes")
	})
}

func TestReceiverThatRefusesEveryTokenCausesFewRequests(t *testing.T) {
	run(t, `{"access_token":"t#"}`, func(s *server) {
		second := s.want(s.want(nil, "t1"), "t2")
		s.want(second, "t2")
		time.Sleep(retryAfter)
		third := s.want(second, "t3")
		s.Accepted(third)
		s.want(third, "t4")
	})
}

func TestReceiverThatRefusesEveryOtherRequestCausesFewRequests(t *testing.T) {
	run(t, `{"access_token":"t#"}`, func(s *server) {
		token, _ := s.Get(&s.source, nil)
		for range 1000 {
			s.Accepted(token)
			token, _ = s.Get(&s.source, token)
		}
		must.Equal(s.t, "requests", len(s.requests), 1+maxReplacements+1) // they take five seconds
		time.Sleep(retryAfter)
		s.want(token, "t8")
	})
}

func TestServerThatDoesNotUnescapeGetsThePlainSecret(t *testing.T) {
	run(t, `{"access_token":"t#"}`, func(s *server) {
		s.accepts = "Basic YTpzK3Q=" // a:s+t
		s.want(s.want(nil, "t2"), "t3")
	})
}

func TestRotatedRefreshTokenIsUsedEvenIfItCannotBeSaved(t *testing.T) {
	run(t, `{"access_token":"t#","refresh_token":"r"}`, func(s *server) {
		var saved []string
		s.source.Grant, s.source.RefreshToken = credential.RefreshToken, "first"
		s.source.Save = func(token string) error {
			if saved = append(saved, token); len(saved) == 1 {
				return errors.New("no leader")
			}
			return nil
		}
		for _, token := range []string{"t1", "t2", "t3"} {
			s.want(nil, token)
			time.Sleep(time.Hour)
		}
		must.Equal(s.t, "saved", saved, []string{"r", "r"})
		must.Equal(s.t, "sent", []string{s.requests[0].Get("refresh_token"), s.requests[1].Get("refresh_token")}, []string{"first", "r"})
	})
}
