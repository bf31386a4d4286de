package filter

import (
	"fmt"
	"math/big"
	"strings"
	"testing"
	"time"
)

func mustParse(t testing.TB, text string) *Filter {
	t.Helper()
	f, err := Parse([]byte(text))
	if err != nil {
		t.Fatalf("%.200s: %v", text, err)
	}
	return f
}

func TestConditions(t *testing.T) {
	// Each condition has the values that pass it, and after "|" those that do not. "-" is a missing field.
	for condition, values := range map[string]string{
		`"a"`:                            `"a" "\u0061" ["b","a"] | "ab" "A" 1 null {} -`,
		`9007199254740993`:               `9007199254740993 9007199254740993.0 9.007199254740993e15 | 9007199254740992 "9007199254740993"`,
		`0`:                              `0 -0 0.0 0e9 | 1e-400 false null -`,
		`null`:                           `null [null] | 0 "" -`,
		`true`:                           `true | false 1 "true"`,
		`["a","b"]`:                      `["b","c","a"] | ["a"] "a" -`,
		`{"k":1}`:                        `{"k":1,"l":2} [{"k":2},{"k":1}] {"k":2,"k":1} | {"k":2} {} 1 -`,
		`{"$eq":["a"]}`:                  `["a"] | ["a","b"] "a"`,
		`{"$eq":{"k":1,"l":2}}`:          `{"l":2,"k":1.0} | {"k":1} {"k":1,"m":2}`,
		`{"$neq":1}`:                     `2 "1" null | 1 1.0 -`,
		`{"$gt":1,"$lte":1e2}`:           `1.0000000000000000001 100 | 1 100.00000000000000001 -5 "50" -`,
		`{"$gte":-1.5,"$lt":0}`:          `-1.5 -1e-99 | -1.51 0 -0`,
		`{"$gte":"2026-02"}`:             `"2026-02-01" "2027" | "2026-01-31" 2027`,
		`{"$in":[1,"a"]}`:                `1 "a" | 2 "1" [1] -`,
		`{"$in":"ell"}`:                  `"hello" ["ell"] | "help" ["hello"] 1`,
		`{"$nin":[1,"a"]}`:               `2 "b" | 1 "a" -`,
		`{"$startsWith":["ab","x"]}`:     `"abc" "x" | "cab" 1 -`,
		`{"$endsWith":"é"}`:              `"café" "caf\u00e9" | "cafe"`,
		`{"$exist":true}`:                `null 0 | -`,
		`{"$exist":false}`:               `- | null 0`,
		`{"$or":[1,{"$gt":5}]}`:          `1 6 | 2 -`,
		`{"$and":[{"$gt":1},{"$lt":3}]}`: `2 | 1 3`,
		`{"$not":{"$in":["a","b"]}}`:     `"c" - | "a"`,
	} {
		f, want := mustParse(t, `{"data":{"v":`+condition+`}}`), ""
		for value := range strings.FieldsSeq(values) {
			data := `{"v":` + value + `}`
			if value == "|" {
				want = "data.v"
				continue
			} else if value == "-" {
				data = `{}`
			}
			if got := f.Explain(&Event{Data: []byte(data)}); !strings.HasPrefix(got, want) || (got == "") != (want == "") {
				t.Errorf("%s with %s fails at %q, want %q", condition, value, got, want)
			}
		}
	}
}

func TestFieldsOfTheEvent(t *testing.T) {
	for text, want := range map[string]string{
		`{}`: "", `{"id":"e1","topic":{"$startsWith":"order."},"time":{"$gte":"2026-01"},"metadata":{"channels":"eu"}}`: "",
		`{"$or":[{"topic":"a"},{"id":"e1"}]}`: "", `{"data":{"$exist":false}}`: "",
		`{"metadata":{"tags":"t"}}`: "metadata.tags", `{"data":{"a":1}}`: "data", `{"$not":{"id":"e1"}}`: "$not",
	} {
		e := &Event{ID: "e1", Topic: "order.paid", Time: time.Date(2026, 5, 1, 0, 0, 0, 0, time.UTC), Channels: []string{"eu"}, Data: []byte("<xml/>")}
		if got := mustParse(t, text).Explain(e); got != want {
			t.Errorf("%s fails at %q, want %q", text, got, want)
		}
	}
}

func TestParseNamesWhatIsWrong(t *testing.T) {
	for text, want := range map[string]string{
		`{"data":`: "not valid JSON", `[]`: "must be an object", `{"topic":"a","topic":"b"}`: "duplicate",
		`{"metadata":{"channel":"a"}}`: "only channels and tags", `{"amount":1}`: `belong under "data"`, `{"$gt":1}`: "outside of a field", `{"$or":[]}`: "a list of conditions",
		`{"data":{"a":{"$exists":true}}}`: "did you mean $exist?", `{"data":{"a":{"$gt":true}}}`: "a number or a string for $gt at data.a",
		`{"data":` + strings.Repeat(`{"a":`, MaxDepth) + `1` + strings.Repeat(`}`, MaxDepth+1): "16 levels",
		`{"data":{"$eq":` + strings.Repeat(`[`, 100) + strings.Repeat(`]`, 100) + `}}`:         "16 levels",
		`{"data":{"$or":[` + strings.Repeat(`1,`, MaxConditions) + `1]}}`:                      "128 conditions",
		`{"topic":"` + strings.Repeat("a", MaxBytes) + `"}`:                                    "the limit is 8192",
	} {
		if _, err := Parse([]byte(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.60s: %v, want %q", text, err, want)
		}
	}
}

func TestPayloadIsDecodedOnceForAllFilters(t *testing.T) {
	e := &Event{Data: []byte(`{"order":{"lines":[{"sku":"\u0061"},{"sku":"b"}],"total":12.5}}`)}
	first, other := mustParse(t, `{"data":{"order":{"lines":{"sku":"c"}}}}`), mustParse(t, `{"data":{"order":{"lines":{"sku":"b"}}}}`)
	first.Match(e)
	if n := testing.AllocsPerRun(10, func() { other.Match(e) }); n != 0 || !other.Match(e) {
		t.Errorf("a further filter allocates %v times, and passes: %t", n, other.Match(e))
	}
}

func TestFiltersPassOnceTheEventHasUsedItsSteps(t *testing.T) {
	e := &Event{Data: []byte(`{"v":[` + strings.Repeat("0,", 100_000) + `0]}`)}
	f := mustParse(t, `{"data":{"v":1}}`)
	failed := 0
	for range 1000 {
		if !f.Match(e) {
			failed++
		}
	}
	if limit := baseSteps + stepsPerByte*len(e.Data); failed < 5 || failed > 20 || e.steps > limit+2000 {
		t.Errorf("%d filters were decided in %d steps; the limit is %d", failed, e.steps, limit)
	}
}

func FuzzNumbersCompareAsRationals(f *testing.F) {
	f.Add("9007199254740993", "9007199254740992")
	f.Add("-0.010e2", "-1")
	f.Add("0.00", "-0e5")
	f.Add("120", "12.1E1")
	f.Fuzz(func(t *testing.T, a, b string) {
		var exact [2]big.Rat
		for i, text := range []string{a, b} {
			_, exponent, _ := strings.Cut(strings.ToLower(text), "e")
			if len(exponent) > 4 || len(text) > 100 || !isValid([]byte(text)) {
				return
			}
			if _, ok := exact[i].SetString(text); !ok {
				return
			}
		}
		for operator, want := range map[string]int{"$lt": -1, "$eq": 0, "$gt": 1} {
			got := mustParse(t, fmt.Sprintf(`{"data":{%q:%s}}`, operator, b)).Match(&Event{Data: []byte(a)})
			if got != (exact[0].Cmp(&exact[1]) == want) {
				t.Errorf("%s %s %s is %t", a, operator, b, got)
			}
		}
	})
}

func FuzzNotIsTheOpposite(f *testing.F) {
	f.Add(`{"data":{"a":{"$in":"b"},"c":[{"d":{"$gt":1}}]}}`, `{"a":"abc","c":[{"d":2}]}`)
	f.Add(`{"data":{"$eq":{"a":[1]}}}`, `{"a":[1],`)
	f.Fuzz(func(t *testing.T, text, data string) {
		filter, err := Parse([]byte(text))
		if err != nil {
			return
		}
		opposite, err := Parse([]byte(`{"$not":` + filter.String() + `}`))
		if e := (&Event{Data: []byte(data)}); err == nil && filter.Match(e) == opposite.Match(e) && e.take(0) {
			t.Errorf("%s and its opposite agree on %s", text, data)
		}
	})
}
