package worker

import "testing"

func TestScriptHasTheGlobalsThatItNamesAndMayDefineItsOwn(t *testing.T) {
	for statements, want := range map[string]string{
		`w.payload = ["B", "a"].sort((a, b) => a.localeCompare(b))`:                   `["a","B"]`,
		`w.payload = [typeof host, typeof Intl, typeof URL]`:                          `["undefined","object","function"]`,
		`w.payload = [typeof globalThis["Int" + "l"], typeof globalThis["U" + "RL"]]`: `["undefined","undefined"]`,
		`btoa = (text) => text; globalThis.atob = 1; w.payload = [btoa("a"), atob]`:   `["a",1]`,
		`new URL("/relative")`: "threw: TypeError: Invalid URL (line 2)",
		`btoa("€")`:            "threw: InvalidCharacterError: Invalid character (line 2)",
		`new Intl.DateTimeFormat("de").format(NaN)`: "threw: RangeError: Invalid time value (line 2)",
	} {
		wantOutcome(t, statements, "{}", want)
	}
	task := taskOf(`w.payload = [URL, btoa("a"), TextEncoder.name, Intl]`, "{}")
	task.Code = `const URL = "u"; function btoa() { return "b" } class TextEncoder {} var Intl = 1;` + task.Code
	if got := outcomeOf(task); got != `["u","b","TextEncoder",1]` {
		t.Errorf("a script with its own definitions gives %s", got)
	}
}

func BenchmarkGlobals(b *testing.B) {
	for name, statements := range map[string]string{
		"none":    `w.payload = 1`,
		"date":    `w.payload = new Date().toLocaleString("de-DE", {timeZone: "Europe/Berlin"})`,
		"prices":  `w.payload = Array.from({length: 20}, (_, i) => i.toLocaleString("de-DE", {style: "currency", currency: "EUR"}))`,
		"sort":    `w.payload = Array.from({length: 1000}, (_, i) => "name " + i * 337 % 1000).sort((a, b) => a.localeCompare(b))`,
		"numeric": `w.payload = Array.from({length: 1000}, (_, i) => "name " + i * 337 % 1000).sort((a, b) => a.localeCompare(b, "de", {numeric: true}))`,
		"url":     `w.url = new URL("/a?b=c", w.url); w.url.searchParams.set("d", btoa("e"))`,
	} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				outcomeOf(taskOf(statements, "{}"))
			}
		})
	}
}
