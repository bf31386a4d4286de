package filter

import (
	"strings"
	"testing"
	"time"
)

func sampleEvent() *Event {
	return &Event{
		ID: "7", Topic: "order.paid", Time: time.Date(2030, 1, 31, 0, 0, 0, 0, time.UTC),
		Channels: []string{"eu", "uk"}, Tags: []string{"t"}, Data: []byte(`{"a":{"b":1}}`),
	}
}

func TestMistakeNamesASpellingThatMatches(t *testing.T) {
	// Each filter is a form with a wrong condition, which drops the sample, and the right one.
	const topic, channels, at = `{"topic":?}`, `{"metadata":{"channels":?}}`, `{"time":?}`
	for _, c := range []struct {
		form, wrong, right string
		never              bool
	}{
		{topic, `["order.paid","b"]`, `{"$in":["order.paid","b"]}`, true},
		{topic, `"order.*"`, `{"$startsWith":"order."}`, true},
		{topic, `{"$in":["*.paid"]}`, `{"$endsWith":".paid"}`, true},
		{topic, `{"$in":["b","order.*"]}`, `{"$startsWith":"order."}`, false},
		{topic, `{"$eq":"o*d"}`, `{"$startsWith":"o","$endsWith":"d"}`, true},
		{`{"topic":{?:["order.paid"]}}`, `"in"`, `"$in"`, true},
		{`{"id":?}`, `7`, `"7"`, true},
		{`{"$or":[{"topic":"b"},{"id":?}]}`, `7`, `"7"`, false},
		{channels, `{"$in":["eu","us"]}`, `{"$or":["eu","us"]}`, true},
		{channels, `{"$nin":["us"]}`, `{"$not":{"$or":["us"]}}`, true},
		{channels, `{"$startsWith":"e"}`, `[{"$startsWith":"e"}]`, true},
		{channels, `"e*"`, `[{"$startsWith":"e"}]`, true},
		{`{"metadata":{"tags":?}}`, `{"$eq":"t"}`, `"t"`, true},
		{`{"time":{"$gte":?}}`, `"2030-01-31T09:00:00+09:00"`, `"2030-01-31T00:00:00Z"`, false},
		{`{"time":{"$lt":?}}`, `"2030-01-30T20:00-05:00"`, `"2030-01-31T01:00:00Z"`, false},
		{`{"time":{"$lt":?}}`, `"2030-01-31 01:00:00"`, `"2030-01-31T01:00:00Z"`, false},
		{`{"time":{"$lt":?}}`, `1900000000`, `"2030-01-31T09:00:00Z"`, true},
		{at, `"2030-01-31T09:00:00+09:00"`, `"2030-01-31T00:00:00Z"`, true},
		{at, `"2030-01-31"`, `{"$startsWith":"2030-01-31"}`, true},
		{topic, `"order.paid, b"`, `{"$in":["order.paid","b"]}`, true},
		{`{"data":{"a":{"b":{?:1}}}}`, `"gte"`, `"$gte"`, false},
		{`{"data":{"a":{"b":{?:1}}}}`, `""`, `"$gte"`, false},
		{`{"data":{?:{"b":1}}}`, `"a[0]"`, `"a"`, false},
	} {
		wrong, right := mustParse(t, strings.Replace(c.form, "?", c.wrong, 1)), mustParse(t, strings.Replace(c.form, "?", c.right, 1))
		if got := Mistake(wrong); !strings.Contains(got, c.right) || wrong.Match(sampleEvent()) || (Never(wrong) != "") != c.never {
			t.Errorf("%s has the mistake %q, and never matches for %q; want %s", wrong, got, Never(wrong), c.right)
		}
		if Mistake(right) != "" || Never(right) != "" || !right.Match(sampleEvent()) {
			t.Errorf("%s has the mistake %q, or fails at %q", right, Mistake(right), right.Explain(sampleEvent()))
		}
	}
}

func TestDottedKeyGetsWarningAndIsNoMistake(t *testing.T) {
	for text, want := range map[string]string{
		`{"data":{"a.b":1}}`: `{"a":{"b":…}}`,
		`{"data":{"labels":{"app.kubernetes.io/name":"web"}}}`:            `"app.kubernetes.io/name"`,
		`{"$or":[{"topic":"a"},{"$not":{"data":{"items":[{"a.b":1}]}}}]}`: `"a.b"`,
		`{"data":{"a":{"b":1.5},".":"a.b"}}`:                              "",
	} {
		f := mustParse(t, text)
		warnings := Warnings(f)
		if Mistake(f) != "" || (warnings == nil) != (want == "") || !strings.Contains(strings.Join(warnings, ""), want) {
			t.Errorf("%s has the mistake %q and the warnings %q, want a warning with %q", text, Mistake(f), warnings, want)
		}
	}
	if Warnings(nil) != nil || Warnings(Stored(`{"a.b":1}`)) != nil {
		t.Error("a missing filter has warnings, or a filter that does not parse")
	}
}

func TestNeverIsOnlyForFiltersThatCannotMatch(t *testing.T) {
	const fine, mistaken, never = 0, 1, 2
	for text, want := range map[string]int{
		`{}`: fine, `{"data":{"a":["x"],"b":"x*","c":{"$in":[1]},".":1}}`: fine, `{"id":{"$exist":false}}`: fine,
		`{"metadata":{"channels":["eu","uk"],"tags":{"$eq":[]}}}`: fine, `{"metadata":{"channels":[{"$in":["eu","us"]}]}}`: fine,
		`{"metadata":{"tags":{"$nin":"t"}}}`: fine, `{"topic":{"$in":"paid"}}`: fine, `{"data":{"$gte":1,"$lte":1}}`: fine,
		`{"time":{"$gte":"2030","$lt":"2030-02-01T00:00:00.000Z","$endsWith":":00Z"}}`: fine,

		`{"$not":{"topic":"order.*"}}`: mistaken, `{"topic":{"$neq":"order.*"}}`: mistaken, `{"topic":{"$nin":["a*"]}}`: mistaken,
		`{"metadata":{"channels":{"$neq":"eu"}}}`: mistaken, `{"time":{"$gt":"01/31/2030"}}`: mistaken,

		`{"topic":"*"}`: never, `{"topic":{}}`: never, `{"topic":{"$exist":false}}`: never, `{"metadata":"eu"}`: never, `{"$not":{}}`: never,
		`{"data":{"a":{"$in":[]}}}`: never, `{"data":{"a":{"$gt":5,"$lt":3}}}`: never, `{"data":{"a":{"$gt":1,"$lt":"5"}}}`: never,
		`{"$or":[{"topic":["a"]},{"id":1}]}`: never,
	} {
		f := mustParse(t, text)
		if (Mistake(f) != "") != (want >= mistaken) || (Never(f) != "") != (want == never) || want == never && f.Match(sampleEvent()) {
			t.Errorf("%s has the mistake %q, and never matches for %q", text, Mistake(f), Never(f))
		}
	}
	if Never(Stored(`{"a":1}`)) == "" || Never(nil) != "" {
		t.Error("a filter that does not parse can match, or a missing one cannot")
	}
}
