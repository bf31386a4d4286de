package api

import (
	"sync"
	"sync/atomic"
	"testing"

	"github.com/harepost/harepost/test/must"
)

func TestOperatorCreatesOneAccountWithAName(t *testing.T) {
	s := startServer(t, Options{}, nil)
	var created atomic.Int32
	var requests sync.WaitGroup
	for range 8 {
		requests.Go(func() {
			if r := s.do("POST", "/v1/accounts", adminToken, `{"name":"shop"}`); r.status == 201 {
				created.Add(1)
			} else {
				r.refused(409, "account name is in use", "acc_")
			}
		})
	}
	requests.Wait()
	must.Equal(t, "the created accounts", created.Load(), 1)
}

func TestSignUpLearnsNoNameAndItsTwinKeepsWorking(t *testing.T) {
	s := startServer(t, Options{OpenSignup: true}, nil)
	first := "/v1/accounts/" + s.do("POST", "/v1/accounts", adminToken, `{"name":"shop"}`).want(201)["account_id"].(string)
	twin := s.do("POST", "/v1/accounts", "", `{"name":"shop"}`).want(201)
	s.do("GET", "/v1/keys", twin["api_key"].(string), "").want(200)
	s.do("PATCH", first, adminToken, `{"name":"shop","trusted":true}`).want(200)
	s.do("PATCH", first, adminToken, `{"name":"store"}`).want(200)
	s.do("PATCH", first, adminToken, `{"name":"shop"}`).refused(409, twin["account_id"].(string))
	s.do("DELETE", "/v1/accounts/"+twin["account_id"].(string), adminToken, "").want(204)
	s.do("POST", "/v1/accounts", adminToken, `{"name":"shop"}`).want(201)
}

func TestDeveloperNeedsAFreeNameWithoutTheAdminToken(t *testing.T) {
	s := startServer(t, Options{OpenSignup: true, Dev: true}, nil)
	s.do("POST", "/v1/accounts", "", `{"name":"shop"}`).want(201)
	s.do("POST", "/v1/accounts", "", `{"name":"shop"}`).refused(409)
}
