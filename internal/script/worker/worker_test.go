package worker

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/internal/script"
	"github.com/harepost/harepost/internal/script/worker/globals"
)

// shared serves all tests, as a child serves all customers. The tests are therefore not parallel.
var shared = newWorker(io.Discard)

const testWebhook = `{"method":"POST","url":"https://a.example/","eventType":"order.paid","headers":{},"env":{},"transformationsParams":{"ref":7654321098765432109}}`

func taskOf(statements, payload string) *script.Task {
	return &script.Task{
		Job:    script.Job{Key: "a", Code: "function handler(w) {\n" + statements + "; return w }", Webhook: []byte(testWebhook), Payload: []byte(payload)},
		Limits: script.Limits{Time: time.Minute, MemoryBytes: 4 << 20, Reuse: true},
	}
}

const original = "(the original)"

// outcomeOf returns the body that is sent, original, or the failure.
func outcomeOf(task *script.Task) string {
	switch r := shared.serve(task); r.Status {
	case script.Returned:
		return string(r.Body)
	case script.Unchanged:
		return original
	case script.Invalid, script.Threw:
		return "threw: " + string(r.Body)
	case script.OutOfMemory:
		return "out of memory"
	case script.OutOfStack:
		return "out of stack"
	default:
		return fmt.Sprint("status ", r.Status)
	}
}

// wantOutcome runs a script twice, so that the second job has its kept code. "…" ends a prefix.
func wantOutcome(t *testing.T, statements, payload, want string) {
	t.Helper()
	for range 2 {
		got := outcomeOf(taskOf(statements, payload))
		if prefix, isPrefix := strings.CutSuffix(want, "…"); got != want && (!isPrefix || !strings.HasPrefix(got, prefix)) {
			t.Errorf("%s\non %.200q\n got %.300s\nwant %s", statements, payload, got, want)
			return
		}
	}
}

func TestUnparsedPayloadIsSentOnlyIfTheScriptLeavesItAlone(t *testing.T) {
	const refused = "threw: the script uses the fields of a payload that is n…"
	deep := `{"ssn":"1","a":` + strings.Repeat("[", 9000) + strings.Repeat("]", 9000) + "}"
	for _, payload := range []string{"id=1&ssn=2", "<a><ssn>1</ssn></a>", "", `{"ssn":"1"} x`, "\xff\xfe{\x00}\x00", deep} {
		for statements, want := range map[string]string{
			`w.headers.A = "1"`:                 original,
			`return {...w, headers: {A: "1"}}`:  original,
			`console.log(w.payload)`:            original,
			`w.payload = {id: w.payload.id}`:    `{}`,
			`w.payload = {}`:                    `{}`,
			`w.payload = {...w.payload}`:        `{}`,
			`return {...w, payload: {}}`:        `{}`,
			`w.payload.seen = true`:             `{"seen":true}`,
			`w.rawPayload = ""`:                 ``,
			`delete w.payload.ssn`:              refused,
			`w.payload.ssn = undefined`:         refused,
			`if (w.payload.ssn) w.cancel = 1`:   refused,
			`if ("ssn" in w.payload) throw 1`:   refused,
			`for (const k in w.payload) throw1`: refused,
			`delete w.payload`:                  "threw: the returned webhook has no payload",
			`w.rawPayload = {id: 1}`:            "threw: rawPayload must be a string…",

			`w.transformationsParams.rawPayload = "redacted"`: "threw: a change of transformationsParams.rawPayload…",
			`w.transformationsParams = {}`:                    "threw: a change of transformationsParams.rawPayload…",
		} {
			wantOutcome(t, statements, payload, want)
		}
	}
	wantOutcome(t, `delete w.payload.ssn`, deep, "threw: the script uses the fields of a payload that is nested too deeply…")
	preview := taskOf(`console.log(w.payload)`, "a=1")
	if preview.Key = ""; outcomeOf(preview) != original {
		t.Error("a preview that logs the payload ends unlike its attempt")
	}
}

func TestJSONIsSentAsItWasOnlyIfTheScriptHasSeenAllAndChangedNothing(t *testing.T) {
	const read = `w.headers.A = w.payload.id`
	for _, c := range [][3]string{
		{`w.payload = {id: w.payload.id}`, "\ufeff" + `{"id":1,"ssn":"2"}`, `{"id":1}`},
		{`delete w.payload.ssn`, "\ufeff" + `{"id":1,"ssn":"2"}`, `{"id":1}`},
		{read, "\ufeff" + `{"id":1}`, original},
		{read, `{ "id": 1.0, "2": "\u00e9\/\"\\", "\u0061": [{}, []], "1": 1E3 }`, original},
		{`return {...w}`, `{ "id": 1 }`, original},
		{`w.payload = {id: w.payload.id}`, `{ "id": 1 }`, `{"id":1}`},
		{`w.payload = 2`, ` 1`, `2`},
		{`return Object.assign(Object.create(w), {payload: 2})`, `1`, `2`},

		{`w.payload.ssn = null`, `{"ssn":"1","ssn":null}`, `{"ssn":null}`},
		{`delete w.payload.a.ssn`, `{"a":{"ssn":"1"},"\u0061":{}}`, `{"a":{}}`},
		{`w.headers.A = "1"`, `{"ssn":"1","ssn":null}`, original},
		{`w.payload.a = "\ufffd"`, "{\"a\":\"\xe9\"}", "{\"a\":\"\ufffd\"}"},
		{`w.headers.A = "1"`, "{\"a\":\"\xe9\"}", original},
		{`w.payload.a = w.payload.a.toWellFormed()`, `{"a":"\ud83d"}`, "{\"a\":\"\ufffd\"}"},
		{read, `{"a":"\ud83d", "id":1234567890123456789}`, original},
		{`w.payload.a = "1"`, `{"a":1}`, `{"a":"1"}`},
		{`w.payload.a = []`, `{"a":{}}`, `{"a":[]}`},

		{`w.payload = {b: w.payload.b, a: w.payload.a}`, `{"a":1,"b":2}`, `{"b":2,"a":1}`},
		{`const {a} = w.payload.o; delete w.payload.o.a; w.payload.o.a = a`, `{"o":{"a":1,"b":1}}`, `{"o":{"b":1,"a":1}}`},
		{`w.payload.reverse()`, `[1,2]`, `[2,1]`},
	} {
		wantOutcome(t, c[0], c[1], c[2])
	}
}

func TestNumberThatTheScriptDidNotComputeKeepsItsDigits(t *testing.T) {
	for _, n := range []string{
		"1234567890123456789", "-9007199254740993", "123456789012345678901234567890", "1.10", "100.00", "1e400", "-1E+400", "1e-400",
		"-0", "-0.0", "1e3", "0.1000000000000000055511", "0.0000001", "1000000000000000000000", "12",
	} {
		payload := `{"ssn":"\ud83d","n":` + n + `,"list":[` + n + `]}`
		wantOutcome(t, `delete w.payload.ssn`, payload, `{"n":`+n+`,"list":[`+n+`]}`)
		wantOutcome(t, `w.payload = {a: {...w.payload, ssn: 0.5}}`, payload, `{"a":{"ssn":0.5,"n":`+n+`,"list":[`+n+`]}}`)
		wantOutcome(t, `w.payload = {moved: w.payload.n, copied: w.payload["n"]}`, payload, `{"moved":`+n+`,"copied":`+n+`}`)
		wantOutcome(t, `w.headers.A = w.payload.n`, payload, original)
		wantOutcome(t, `w.payload = [w.payload]`, n, `[`+n+`]`)
	}
	const a, b, c = "1234567890123456789", "1234567890123456790", "1234567890123456800" // one double
	const items = `[{"id":` + b + `,"ssn":1},{"id":` + c + `,"ssn":2},{"id":` + a + `,"ssn":3}]`
	for _, c := range [][3]string{
		{`w.payload = w.payload.map((i) => i.id).reverse()`, items, `[` + a + `,` + c + `,` + b + `]`},
		{`w.payload = w.payload.sort((x, y) => x.id - y.id).map(({ssn, ...rest}) => rest).slice(1)`, items, `[{"id":` + b + `},{"id":` + c + `}]`},
		{`w.payload = w.payload.filter((i) => i.id === ` + b + `)`, items, `[{"id":` + b + `,"ssn":1}]`},
		{`w.payload.reverse()`, `[` + a + `,` + b + `]`, `[` + b + `,` + a + `]`},
		{`w.payload = [w.transformationsParams.ref]`, `{}`, `[7654321098765432109]`},
		{`w.payload.pop()`, `[1.10,1.1,1.100,1.0,1,2]`, `[1.10,1.1,1.100,1.0,1]`},
		{`w.payload = {x: w.payload.b, y: w.payload.a}`, `{"a":1.10,"b":1.1}`, `{"x":1.1,"y":1.10}`},
		{`w.payload = Object.values(w.payload)`, `{"a":1.10,"b":1e400,"c":-0}`, `[1.10,1e400,-0]`},

		// As text.
		{"w.payload = w.payload.map((i) => `#${i.id}.`)", items, `["#` + b + `.","#` + c + `.","#` + a + `."]`},
		{`w.payload = "0: " + w.payload[0]`, `[9007199254740993,"\ud800"]`, `"0: 9007199254740993"`},
		{`w.rawPayload = JSON.stringify(w.payload)`, items, items},
		{`w.payload = "" + w.payload`, `123456789012345678901234567890`, `"123456789012345678901234567890"`},
		{`delete w.payload.x`, `{"x":0,"id":` + a + `,"text":"` + c + `"}`, `{"id":` + a + `,"text":"` + c + `"}`},
		{`w.payload = [encodeURIComponent("no " + w.payload), atob(btoa(JSON.stringify([w.payload])))]`, a, `["no%20` + a + `","[` + a + `]"]`},
		{`w.payload = btoa(w.payload)`, a, `"MTIzNDU2Nzg5MDEyMzQ1Njc4OQ=="`},
		{`w.payload = [String(w.payload).slice(-4), String(w.payload).padStart(20, "0"), String(BigInt(w.payload) + 1n)]`, a, `["6789","0` + a + `","` + b + `"]`},
		{`w.payload = w.payload.map((i) => String(i.id).slice(0))`, items, `["` + b + `","` + c + `","` + a + `"]`},
		{`w.payload = ["abc".slice(1), "a b".split(" "), String(BigInt(2)), BigInt.asIntN.name]`, a, `["bc",["a","b"],"2","asIntN"]`},

		// Computed.
		{`w.payload.count = w.payload.list.length`, `{"kg":2.0,"list":[0,0]}`, `{"kg":2.0,"list":[0,0],"count":2}`},
		{`w.payload = {cents: Math.round(w.payload.n), n: w.payload.n * 2}`, `{"n":3.0}`, `{"cents":3,"n":6}`},
		{`w.payload.push(1 / 0, -1 / 0, NaN)`, `[-0]`, `[-0,null,null,null]`},
		{`w.payload.push(-0)`, `[1e400]`, `[1e400,0]`},
	} {
		wantOutcome(t, c[0], c[1], c[2])
	}
	r := shared.serve(taskOf(`w.url += w.payload.id; w.headers.Id = w.payload.id`, `{"id":`+a+`}`))
	if head := string(r.Head); !strings.Contains(head, `"https://a.example/`+a+`"`) || !strings.Contains(head, `"Id":"`+a+`"`) {
		t.Errorf("the URL and the headers are %s", head)
	}
}

func TestScriptThatCannotSeeWhatItExpectsHasAWarning(t *testing.T) {
	const id, compare = "1234567890123456789", `w.cancel = String(w.payload.id) === w.env.blocked`
	for _, c := range [][3]string{
		{`w.payload = {id: w.payload.id}`, "id=1", "cannot read as JSON"},
		{`w.cancel = w.payload.kind !== "a"`, "kind=a", "cannot read as JSON"},
		{`w.payload = {text: w.transformationsParams.rawPayload}`, "id=1", ""},
		{compare, `{"id":` + id + `}`, "compare the two as numbers"},
		{compare, `{"id":"` + id + `"}`, ""},
		{`w.cancel = w.payload.id == w.env.blocked`, `{"id":` + id + `}`, ""},
	} {
		task := taskOf(c[0], c[1])
		task.Webhook = []byte(strings.Replace(testWebhook, `"env":{}`, `"env":{"blocked":"`+id+`"}`, 1))
		if got := string(shared.serve(task).Warnings); !strings.Contains(got, c[2]) || (got == "") != (c[2] == "") {
			t.Errorf("%s on %s has the warning %q, want %q", c[0], c[1], got, c[2])
		}
	}
}

// A script that wraps any JSON returns every number as it was written.
func FuzzNumbers(f *testing.F) {
	for _, payload := range []string{`{"a":[1.0,{"b":-0}],"c\"":"1.0\\"}`, `[9007199254740993,9007199254740992,1e400]`, `{"`, `]],1.0`, "\ufeff"} {
		f.Add(payload)
	}
	numbersOf := func(text string) (all []string) {
		d := json.NewDecoder(strings.NewReader(text))
		d.UseNumber()
		for token, err := d.Token(); err == nil; token, err = d.Token() {
			if n, ok := token.(json.Number); ok {
				all = append(all, string(n))
			}
		}
		return slices.Sorted(slices.Values(all))
	}
	f.Fuzz(func(t *testing.T, payload string) {
		got := outcomeOf(taskOf(`w.payload = Array.isArray(w.payload) ? [...w.payload] : {...w.payload}`, payload))
		if json.Valid([]byte(payload)) && payload[0] == '[' && !strings.Contains(payload, "{") && len(payload) < 1000 && got != original && !slices.Equal(numbersOf(got), numbersOf(payload)) {
			t.Errorf("%s became %s", payload, got)
		}
	})
}

func TestFailureNamesItsCauseAndOnlyALineOfTheScript(t *testing.T) {
	for statements, want := range map[string]string{
		`w.payload = {n: 1n}`:                       "threw: the returned payload has a BigInt, which JSON lacks: convert it with String(), or with JSON.rawJSON() for a number",
		`w.payload = {n: JSON.rawJSON(2n ** 64n)}`:  `{"n":18446744073709551616}`,
		`w.payload.self = w.payload`:                "threw: the returned payload contains itself, so it cannot be written as JSON",
		`JSON.stringify(1n)`:                        "threw: TypeError: Do not know how to serialize a BigInt (line 2)",
		`w.headers.A = Object.create(null)`:         "threw: TypeError: toPrimitive",
		`w.payload = {toJSON() { throw Error(1) }}`: "threw: Error: 1 (line 2)",
		`new Intl.NumberFormat("en", {style: "x"})`: "threw: RangeError…",
		`throw null`:                           "threw: null",
		`throw undefined`:                      "threw: undefined",
		`throw "InternalError: out of memory"`: "threw: InternalError: out of memory",
		`throw {n: 1n}`:                        `threw: {"n":"1n"}`,
		`w.w = w; throw w`:                     "threw: [an object that is not JSON]",
		`return Promise.reject(null)`:          "threw: null",
		`if (w) {`:                             "threw: SyntaxError…",
		`(function again() { again() })()`:     "out of stack",
		`for (let a = []; ; a = [a]);`:         "out of memory",
		`try { "x".repeat(1e7) } catch {}`:     "out of memory",
	} {
		wantOutcome(t, statements, "{}", want)
		if got := outcomeOf(taskOf(statements, "{}")); strings.HasSuffix(want, "…") && !strings.HasSuffix(got, "(line 2)") {
			t.Errorf("%s: %s", statements, got)
		}
	}
	preview := taskOf(`w.payload.w = w; console.log(w, {n: 1n}); w.payload = 1`, "{}")
	if preview.Key = ""; outcomeOf(preview) != "1" {
		t.Errorf("console.log fails a preview: %s", outcomeOf(preview))
	}
}

func TestJobLeavesNothingForTheNext(t *testing.T) {
	const look = `w.payload = [Object.getOwnPropertyNames(globalThis).length, typeof seen, ({}).seen, [1].map((n) => n), Symbol.for("a").seen,
		typeof console.log, Object.isFrozen(Math), Object.getPrototypeOf(function* () {}).seen, w.payload]`
	for _, extra := range []string{"", "; Intl.seen = typeof Intl"} {
		want := outcomeOf(taskOf(look+extra, "[1]"))
		for _, statements := range []string{
			`seen = Object.prototype.seen = Symbol.prototype.seen = Object.getPrototypeOf(function* () {}).seen = w.payload`,
			`Array.prototype.map = JSON.parse = console.log = null; Object.freeze(Math); delete globalThis.Map`,
			`for (let i = 0; i < 5000; i++) globalThis["g" + i] = i`,
			`Promise.resolve().then(() => { seen = 1 }); for (const all = [];;) all.push([all.length])`,
			`} }); const seen = 1; (function () { {`,
		} {
			outcomeOf(taskOf(statements+extra, `"secret"`))
			wantOutcome(t, look+extra, "[1]", want)
		}
		endless := taskOf(`seen = 1; Promise.resolve().then(() => { seen = 1 }); for (;;);`+extra, "{}")
		in := shared.interpreters[globals.For(endless.Code)]
		_ = in.vm.SetEvalTimeout(time.Millisecond) // under load, the watchdog might end this process
		outcomeOf(endless)
		_ = in.vm.SetEvalTimeout(0)
		wantOutcome(t, look+extra, "[1]", want)
	}
	random := taskOf(`w.payload = Math.random()`, "{}")
	first, second := outcomeOf(random), outcomeOf(random)
	if n, err := strconv.ParseFloat(first, 64); err != nil || n < 0 || n >= 1 || first == second {
		t.Errorf("two jobs get the random numbers %s and %s", first, second)
	}
}

func TestThousandsOfScriptsNeedOneInterpreterAndAreCompiledOnce(t *testing.T) {
	w := newWorker(io.Discard)
	noise := func(chars int) (text string) {
		for len(text) < chars {
			text += rand.Text() + rand.Text() + rand.Text() + rand.Text()
		}
		return text
	}
	small, large := noise(3000), noise(50_000)
	for i := range 2000 {
		if r := w.serve(taskOf(fmt.Sprintf("w.payload = %d // %s\n", i, small), "{}")); string(r.Body) != fmt.Sprint(i) {
			t.Fatalf("script %d returned %s", i, r.Body)
		}
	}
	if len(w.interpreters) != 1 || len(w.programs.byHash) != 2000 {
		t.Errorf("%d interpreters, and %d programs", len(w.interpreters), len(w.programs.byHash))
	}
	for i := range 100 {
		w.serve(taskOf(fmt.Sprintf("w.payload = %d // %s\n", i, large), "{}"))
	}
	if w.programs.bytes > maxProgramsBytes || w.programs.bytes < maxProgramsBytes*9/10 {
		t.Errorf("the programs have %d bytes", w.programs.bytes)
	}
}

// BenchmarkSmallScript measures a job of 1 KiB, without the pipe.
func BenchmarkSmallScript(b *testing.B) {
	const build = `w.payload = {mark: w.payload.mark, type: w.eventType, text: "Paid: " + w.payload.text}`
	items := func(id, price string) string {
		return `{"ssn":1,"items":[` + strings.Repeat(`{"id":`+id+`,"price":`+price+`,"name":"a thing"},`, 18) + `0]}`
	}
	for name, task := range map[string]*script.Task{
		"text":    taskOf(build, `{"mark":"0123456789abcdef","text":"`+strings.Repeat("order 7gh3 paid ", 62)+`"}`),
		"numbers": taskOf(`delete w.payload.ssn`, items("123456789", "12.25")),
		"digits":  taskOf(`delete w.payload.ssn`, items("1234567890123456789", "12.50")),
	} {
		task.Webhook = []byte(strings.Replace(testWebhook, `"ref":7654321098765432109`, "", 1))
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				if r := shared.serve(task); r.Status != script.Returned {
					b.Fatalf("%d: %s", r.Status, r.Body)
				}
			}
		})
	}
}
