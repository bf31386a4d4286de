package retrydelay

import (
	"strings"
	"testing"
	"time"
)

func TestDelayOfTheThirdRetry(t *testing.T) {
	for text, wantMS := range map[string]int64{
		"1000":                              1000,
		"1000 * (1 + retried)":              3000,
		"pow(2, retried)*1000":              4000,
		"1 + 2 * 3 - 8 / 4 / 2":             6,
		"10 - 3 - -2 + +1":                  10,
		"max(10, min(7, 50, 3), 12.6)":      13,
		"sqrt(16) + abs(-2) + exp(0)":       7,
		"floor(1.9)+ceil(1.1)+round(2.5)":   6,
		"\t1.5e3 + 1E+1 + .5e1 ":            1515,
		"1 - retried":                       0,
		"86400001":                          86_400_000,
		"pow(10, 400)":                      86_400_000,
		"1 / (retried - 2)":                 86_400_000,
		"sqrt(1 - retried)":                 86_400_000,
		strings.Repeat("-", MaxDepth) + "5": 5,
	} {
		if err := Check(text); err != nil {
			t.Errorf("%q: %v", text, err)
		}
		if got := Delay(text, 2); got != time.Duration(wantMS)*time.Millisecond {
			t.Errorf("%q: %s, want %d ms", text, got, wantMS)
		}
	}
}

func TestErrorNamesThePosition(t *testing.T) {
	for text, want := range map[string]string{
		"":                              "at character 1, the text ends where a number",
		"1000 *":                        "at character 7, the text ends where a number",
		"2 ^ retried":                   "at character 3, it has '^' where an operator belongs",
		"1000ms":                        "it has a unit: give milliseconds, such as 5000",
		"2 × 3":                         "at character 3, it has '×'",
		"10 * retries":                  `at character 6, it has the unknown name "retries"`,
		"(1 + 2":                        "at character 7, the text ends where an operator or ')' belongs",
		"pow(2)":                        "at character 6, it has ')' where the ',' before the second argument of pow",
		"pow(2, 3, 4)":                  "at character 9, it has ','",
		"sqrt 4":                        "at character 6, it has '4' where the '(' of sqrt",
		"1 + 1.2.3":                     `at character 5, it has the invalid number "1.2.3"`,
		"1e999":                         "at character 1, it has the invalid number",
		"retried / retried":             "undefined when retried is 0",
		strings.Repeat("(", 100):        "at character 18, it is nested deeper than 16 levels",
		strings.Repeat("1+", 128) + "1": "longer than 256 bytes",
	} {
		if err := Check(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
}

// FuzzDelay checks the bounds of any result, and that parentheses do not change it.
func FuzzDelay(f *testing.F) {
	for _, text := range []string{"1", "min(pow(2, retried) * 1000, 6e4)", "-(-1)/0", "max(1,", "1e", "\xff"} {
		f.Add(text, uint8(3))
	}
	f.Fuzz(func(t *testing.T, text string, retried uint8) {
		got := Delay(text, int(retried))
		if got < 0 || got > MaxDelay || got%time.Millisecond != 0 {
			t.Fatalf("%q: %s", text, got)
		}
		if wrapped := "(" + text + ")"; Check(text) == nil && Check(wrapped) == nil && Delay(wrapped, int(retried)) != got {
			t.Fatalf("%q is %s, but not in parentheses", text, got)
		}
	})
}
