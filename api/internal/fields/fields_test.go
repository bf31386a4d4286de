package fields

import (
	"fmt"
	"testing"

	"github.com/harepost/harepost/test/must"
)

// readSample reads one field of each type.
func readSample(in *Object) {
	in.Field("client_id").Text()
	in.Field("paused").OptBool()
	in.Field("quota").Object().Field("limit").Int(1, 10)
	in.Field("labels").Texts()
	in.Field("headers").TextMap()
}

func TestBodyNamesTheFieldOfItsFirstError(t *testing.T) {
	for body, want := range map[string]string{
		``:                              "request body is empty: the body must be a JSON object",
		`{"a":1,"a":1}`:                 `malformed JSON: duplicate member "a"`,
		`{"quota":{"a":1,"a":1}}`:       `malformed JSON: duplicate member "a"`,
		`{"client_id":1,"paused":1}`:    "invalid client_id: client_id is a number; it must be a string",
		`{"quota":{"limit":1.5}}`:       "invalid quota.limit: quota.limit is 1.5; it must be a whole number",
		`{"quota":{"limit":1.1e1}}`:     "invalid quota.limit: quota.limit is 11; it must be from 1 to 10",
		`{"labels":["a",true]}`:         "invalid labels[1]: labels[1] is a boolean; it must be a string",
		`{"client_id":null,"quota":{}}`: "<nil>",
	} {
		in := ParseBody([]byte(body), 0)
		readSample(in.Object)
		must.Equal(t, body, fmt.Sprint(in.Err()), want)
	}
}

func TestBodyRefusesUnknownFieldAndNamesTheNearest(t *testing.T) {
	for body, want := range map[string]string{
		`{"clientId":"a"}`:            `unknown field "clientId": did you mean "client_id"? Otherwise remove it`,
		`{"limit":1}`:                 `unknown field "limit": did you mean "quota.limit"? Otherwise remove it`,
		`{"quota":{"limit":1,"b":2}}`: `unknown field "quota.b": remove it, or use one of limit`,
		`{"paused":1,"e":1}`:          "invalid paused: paused is a number; it must be true or false",
		`{"e":null,"quota":{"b":null},"headers":{"c":"d"},"dry_run":false}`: "<nil>",
	} {
		in := ParseBody([]byte(body), 2)
		readSample(in.Object)
		in.Has("quota") // asking again must not forget its members
		_, err := in.Finish()
		must.Equal(t, body, fmt.Sprint(err), want)
	}
}

func TestSecretBodyAcceptsAnyCaseAndRepeatsNoValue(t *testing.T) {
	for body, want := range map[string]string{
		`"s3cret"`:                                     "body must be one JSON object",
		`{} "s3cret"`:                                  `body is not valid JSON: a line break in a string must be written as \n`,
		`{"client_id":"s3cret\ud83d"}`:                 `client_id is not valid JSON: a line break in a string must be written as \n`,
		`{"client_id":"a","clientId":"s3cret"}`:        "clientId is given twice",
		`{"Quota":{"limit":"s3cret"}}`:                 "Quota.limit must be a whole number",
		`{"quota":{"limit":11}}`:                       "quota.limit must be from 1 to 10",
		`{"labels":["a",7]}`:                           "labels.1 must be a string",
		`{"quota":{"b":"s3cret"}}`:                     "quota.b is not a known field: remove it, or use one of limit",
		`{"clientId":"a","headers":{"b":"c","B":"d"}}`: "<nil>",
	} {
		in := ParseSecretBody([]byte(body))
		readSample(in.Object)
		must.Equal(t, body, fmt.Sprint(in.Finish()), want)
	}
}
