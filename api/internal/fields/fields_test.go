package fields

import (
	"fmt"
	"strings"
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

func TestBodyWarnsOfUnreadFieldsInTheirOrder(t *testing.T) {
	in := ParseBody([]byte(`{"clientId":"a","quota":{"limit":1,"b":2},"headers":{"c":"d"},"paused":null,"e":1}`), 2)
	readSample(in.Object)
	in.Has("quota") // asking again must not forget its members
	w, err := in.Finish()
	must.Equal(t, "the error", err, nil)
	must.Equal(t, "the warnings", strings.Join(w.Texts(), "; "), `unknown field "clientId" ignored; unknown field "quota.b" ignored; and 1 more`)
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
		`{"quota":{"b":"s3cret"}}`:                     "quota.b is not a known field: correct or remove it",
		`{"clientId":"a","headers":{"b":"c","B":"d"}}`: "<nil>",
	} {
		in := ParseSecretBody([]byte(body))
		readSample(in.Object)
		must.Equal(t, body, fmt.Sprint(in.Finish()), want)
	}
}
