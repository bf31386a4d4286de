package globals

import (
	"bytes"
	"cmp"
	"encoding/json/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"modernc.org/quickjs"
)

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// newEvaluator returns a function that gives an expression's result as tools/locales/golden.js prints it.
func newEvaluator(t testing.TB) func(expression string) (string, Warnings) {
	vm, err := quickjs.NewVM()
	check(t, err)
	t.Cleanup(func() { _ = vm.Close() })
	var warnings Warnings
	check(t, For("Intl URL").Install(vm, &warnings))
	return func(expression string) (string, Warnings) {
		warnings = nil
		result, err := vm.Eval("try { String(JSON.stringify("+expression+")) } catch (e) { `${e.name} ${e.code ?? ''}` }", quickjs.EvalGlobal)
		check(t, err)
		return result.(string), warnings
	}
}

// A script's dates, numbers and sort orders are those of Node, or the attempt has a warning.
func TestResultsAreThoseOfNodeOrHaveAWarning(t *testing.T) {
	golden, err := os.ReadFile(cmp.Or(os.Getenv("HAREPOST_NODE_RESULTS"), "testdata/node.jsonl"))
	check(t, err)
	evaluate := newEvaluator(t)
	for line := range bytes.Lines(golden) {
		var c [3]any // the expression, its result, and whether it may warn
		check(t, json.Unmarshal(line, &c))
		switch got, warnings := evaluate(c[0].(string)); {
		case len(warnings) > 0 && c[2] == false:
			t.Errorf("%s warns: %q", c[0], warnings)
		case len(warnings) == 0 && got != c[1]:
			t.Errorf("%s\n got %s\nwant %s", c[0], got, c[1])
		}
	}
}

// Node 26 departs from ECMA-402 here, and writes 12:30:00 AM, 00:30:00 and 午前12時.
func TestClockIsThatOfTheStandard(t *testing.T) {
	got, _ := newEvaluator(t)(`[['en-US', {hourCycle: 'h11'}], ['en-US', {hourCycle: 'h24'}], ['ja', {hour: 'numeric', hour12: true}]].map((args) => new Date(18e5).toLocaleTimeString(...args))`)
	if want := `["0:30:00 AM","24:30:00","午前0時"]`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// The engine's own Intl writes these, because the tables lack their fields.
func TestUnsupportedDateHasPlainSpaces(t *testing.T) {
	got, _ := newEvaluator(t)(`new Date(0).toLocaleString('en', {era: 'short', hour: 'numeric', minute: 'numeric'})`)
	if !strings.Contains(got, "12:00 AM") {
		t.Errorf("got %+q", got)
	}
}

func TestUnsupportedLocaleOrOptionIsNamedOnce(t *testing.T) {
	evaluate := newEvaluator(t)
	for expression, want := range map[string]string{
		`new Date(0).toLocaleDateString('th-TH')`:                                                 "the locale th-TH, which is not supported, and got the result of en-US",
		`(1).toLocaleString('de-LU')`:                                                             "the locale de-LU, which is not supported, and got the result of de",
		`(1).toLocaleString(['cs', 'fr-FR'])`:                                                     "the locale cs, which is not supported, and got the result of fr-FR",
		`'a'.localeCompare('b', 'zh-Hant-TW')`:                                                    "the locale zh-Hant-TW,",
		`(1).toLocaleString('hunter-secret12')`:                                                   "a locale, which is not supported",
		`(1).toLocaleString('de-DE-u-nu-arab')`:                                                   "a locale, which is not supported, and got the result of de-DE",
		`new Date(0).toLocaleString('de', {era: 'long'})`:                                         "era, which is not supported in de",
		`new Date(0).toLocaleString('ja', {calendar: 'japanese'})`:                                "calendar",
		`new Date(0).toLocaleString('de', {hour: 'numeric', dayPeriod: 'long'})`:                  "dayPeriod",
		`new Date(0).toLocaleString('de', {timeZoneName: 'longGeneric'})`:                         "timeZoneName",
		`new Date(0).toLocaleString('de', {hour: 'numeric', second: 'numeric'})`:                  "this set of date and time fields",
		`new Date(1e11).toLocaleString('en', {timeZone: 'Asia/Singapore', timeZoneName: 'long'})`: "timeZoneName for this zone and date",
		`new Date(-4e12).toLocaleString('de', {timeZone: 'Europe/Berlin'})`:                       "a date that long ago",
		`(1e6).toLocaleString('de', {notation: 'compact'})`:                                       "notation",
		`(1).toLocaleString('de', {style: 'unit', unit: 'meter'})`:                                "style unit",
		`(1).toLocaleString('en', {style: 'currency', currency: 'EUR', currencyDisplay: 'name'})`: "currencyDisplay",
		`(1).toLocaleString('en', {maximumFractionDigits: 0, roundingIncrement: 5})`:              "roundingIncrement",
		`'a'.localeCompare('b', 'de', {collation: 'phonebk'})`:                                    "collation",
		`'😀'.localeCompare('a')`:                                                                  "the order of unusual characters, which is not supported in en-US",
		`('a'.repeat(9000) + 'b').localeCompare('a'.repeat(9000) + 'C')`:                          "the order of unusual characters",
		`'aa'.localeCompare('z', 'da')`:                                                           "the order of unusual characters",
		`'ά'.toLocaleUpperCase('el')`:                                                             "toLocaleUpperCase",
	} {
		if got, warnings := evaluate("[" + expression + "," + expression + "]"); got[0] != '[' || len(warnings) != 1 || !strings.Contains(warnings[0], want) {
			t.Errorf("%s gives %s with %q, want a warning with %q", expression, got, warnings, want)
		}
	}
	if _, warnings := evaluate(`[...'abcdefghij'].map((c) => (1).toLocaleString('x' + c))`); len(warnings) != maxWarnings {
		t.Errorf("ten locales give %q", warnings)
	}
}

func TestTablesAreSorted(t *testing.T) {
	for name, load := range tables() {
		if !slices.IsSorted(load()) {
			t.Errorf("the table %s is not sorted by bytes", name)
		}
	}
}
