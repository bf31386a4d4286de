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

// Each kind of condition passes the right values. Numbers are compared exactly.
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
		`{"a.b":1}`: `write {"data":{"a":{"b":…}}}`, `{"data.a":1}`: `write {"data":{"a":…}}`,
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

// The filters of one message have bounded work together.
func TestTryDecidesRightlyOrNotAtAll(t *testing.T) {
	e := &Event{Topic: "a", Data: []byte(`{"v":[` + strings.Repeat("0,", 20_000) + `2]}`)}
	filters := map[*Filter]bool{
		mustParse(t, `{"data":{"v":1}}`): false, mustParse(t, `{"$not":{"data":{"v":2}}}`): false,
		mustParse(t, `{"data":{"v":{"$nin":2}}}`): false, mustParse(t, `{"data":{"v":2}}`): true,
	}
	const rounds = 100
	undecided := 0
	for range rounds {
		for f, want := range filters {
			passes, decided := Try(f, e)
			if passes != (want && decided) {
				t.Fatalf("%s passes: %t, and is decided: %t", f, passes, decided)
			} else if !decided {
				undecided++
			}
		}
	}
	if limit := baseSteps + stepsPerByte*len(e.Data) + rounds*len(filters)*minSteps; undecided < 350 || undecided > 390 || e.steps > limit {
		t.Errorf("%d filters are undecided after %d steps; the limit is %d", undecided, e.steps, limit)
	}
	if passes, _ := Try(mustParse(t, `{"topic":"a"}`), e); !passes {
		t.Error("a cheap filter is not decided once the steps are used up")
	}
	for f, want := range filters {
		if f.Match(e) != want {
			t.Errorf("without a bound, %s passes: %t", f, !want)
		}
	}
}

func TestNestedArraysAreReadOnce(t *testing.T) {
	e := &Event{Data: []byte(strings.Repeat("[", 5000) + strings.Repeat("0,", 5000) + `[1,2]` + strings.Repeat("]", 5000))}
	if passes, _ := Try(mustParse(t, `{"data":2}`), e); !passes {
		t.Errorf("it does not pass within %d steps", e.steps)
	}
}

func TestUnreadablePayloadPassesNoConditionOnIt(t *testing.T) {
	for name, data := range map[string]string{
		"too deep":  `{"secret":true,"a":` + strings.Repeat("[", 20_000) + strings.Repeat("]", 20_000) + `}`,
		"malformed": `{"secret":true,"a":NaN}`, "cut": `{"secret":true`, "two lines": "{}\n" + `{"secret":true}`,
		"gzip": "\x1f\x8b\x08\x00", "UTF-16": "\x00{\x00}",
	} {
		for text, want := range map[string]bool{
			`{"data":{"secret":true}}`: false, `{"$not":{"data":{"secret":true}}}`: false, `{"data":{"$not":{"secret":true}}}`: false,
			`{"data":{"secret":{"$exist":false}}}`: false, `{"data":{"secret":{"$exist":false},"$exist":false}}`: false,
			`{"topic":"a"}`: true, `{"$or":[{"data":{"secret":true}},{"topic":"a"}]}`: true, `{"data":{"$exist":false}}`: true,
		} {
			path, reason := Why(mustParse(t, text), &Event{Topic: "a", Data: []byte(data)})
			if (path == "") != want || !want && !strings.Contains(reason, "cannot be read") {
				t.Errorf("%s: %s fails at %q, because %q", name, text, path, reason)
			}
		}
	}
	public := mustParse(t, `{"$not":{"data":{"secret":true}}}`)
	for data, want := range map[string]bool{"\uFEFF" + `{"secret":true}`: false, "\uFEFF{}": true, "[]": true, "a=1": true, "": true} {
		if public.Match(&Event{Data: []byte(data)}) != want {
			t.Errorf("%q passes: %t", data, !want)
		}
	}
}

func TestWhyNamesTheTypesThatDiffer(t *testing.T) {
	const data = `{"text":"5","number":5,"flag":true,"list":["a"],"items":[{"sku":"1"},{"sku":"2"}]}`
	for condition, want := range map[string]string{
		`{"text":5}`:                          "data.text is text, and the filter compares it with a number",
		`{"text":{"$gte":1}}`:                 "data.text is text, and the filter compares it with a number",
		`{"number":{"$in":["5"]}}`:            "data.number is a number, and the filter compares it with text",
		`{"number":{"$startsWith":"5"}}`:      "data.number is a number, and the filter compares it with text",
		`{"flag":"true"}`:                     "data.flag is a boolean, and the filter compares it with text",
		`{"items":{"sku":2}}`:                 "data.items.sku is text, and the filter compares it with a number",
		`{"list":1}`:                          "data.list is text, and the filter compares it with a number",
		`{"text":["5","6"]}`:                  "data.text is text, and the filter compares it with a list: for any of its values use $in",
		`{"list":{"$in":["a"]}}`:              "data.list is a list, and the filter compares it with text: for a list with any of these values use $or",
		`{"text":{"$or":[5,"5"]},"number":6}`: "", `{"number":{"$in":[6,"5"]}}`: "", `{"flag":false}`: "", `{"absent":1}`: "", `{"list":"b"}`: "",
	} {
		if path, got := Why(mustParse(t, `{"data":`+condition+`}`), &Event{Data: []byte(data)}); got != want || path == "" {
			t.Errorf("%s fails at %q, because %q; want %q", condition, path, got, want)
		}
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
		if e := (&Event{Data: []byte(data)}); err == nil && filter.Match(e) == opposite.Match(e) && (!e.unreadable || filter.Match(e)) {
			t.Errorf("%s and its opposite agree on %s", text, data)
		}
	})
}
