package worker

import (
	"bytes"
	"cmp"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"hash/maphash"
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// numbers gives a script's result the digits that the numbers of its input had. A script has only
// doubles, so a number is recognized by its value, and if the input spells that in several ways, by
// its path or its field's name. A job without unusual numbers pays for one walk.
type numbers struct {
	code      string
	inputs    [2][]byte          // the webhook and the payload
	unusual   map[uint64]bool    // by their bits, the values that JavaScript may spell differently
	large     map[string]float64 // the value that the script gets for the digits of each large integer
	hasExotic bool               // there is a number that JSON.stringify turns into 0 or null

	spellings map[uint64]place // by a hash of the value with its path, its name or nothing
}

// A place is where a number stands in the inputs. It is zero if there are several spellings.
type place struct{ input, start, end uint32 }

// minLargeDigits is the length of 2^53, from which integers lose digits.
const minLargeDigits = 16

func readNumbers(code string, webhook, payload []byte) *numbers {
	n := &numbers{code: code, inputs: [...][]byte{webhook, payload}, unusual: map[uint64]bool{}, large: map[string]float64{}}
	for _, input := range n.inputs {
		walk(input, func(t *token) {
			if !t.isNumber() || isUsual(t.text) {
				return
			}
			v := parseFloat(t.text)
			if digits := bytes.TrimPrefix(t.text, []byte("-")); math.Abs(v) >= 1<<53 && !math.IsInf(v, 0) && !bytes.ContainsAny(digits, ".eE") {
				n.large[string(digits)] = math.Abs(v)
				return
			}
			n.unusual[math.Float64bits(v)], n.hasExotic = true, n.hasExotic || isExotic(v)
		})
	}
	if len(n.large) > 0 {
		n.separate()
	}
	return n
}

// isUsual reports whether JavaScript is sure to spell a number in the same way.
func isUsual(number []byte) bool {
	if len(number) >= minLargeDigits || hasExponent(number) || string(number) == "-0" {
		return false
	}
	return bytes.IndexByte(number, '.') < 0 || number[len(number)-1] != '0' && !bytes.Contains(number, []byte(".000000"))
}

func hasExponent(number []byte) bool { return slices.Max(number) > '9' }

func isExotic(v float64) bool { return math.IsInf(v, 0) || v == 0 && math.Signbit(v) }

func parseFloat(number []byte) float64 {
	v, _ := strconv.ParseFloat(string(number), 64) // beyond the range it is infinite, as in JavaScript
	return v
}

// separate gives large integers that round to one double adjacent doubles, in their order. Consecutive
// ids then stay apart wherever the script moves them. One that the code or a variable names keeps its
// nearest double, so that it equals that literal.
func (n *numbers) separate() {
	named := make(map[string]bool)
	for _, text := range [...][]byte{[]byte(n.code), n.inputs[0]} {
		eachLongNumber(text, func(start, end int) { named[string(text[start:end])] = true })
	}
	sorted := slices.SortedFunc(maps.Keys(n.large), func(a, b string) int { return cmp.Or(len(a)-len(b), strings.Compare(a, b)) })
	for i := 1; i < len(sorted); i++ {
		if !named[sorted[i]] {
			n.large[sorted[i]] = max(n.large[sorted[i]], math.Nextafter(n.large[sorted[i-1]], math.MaxFloat64))
		}
	}
	for i := len(sorted) - 2; i >= 0; i-- {
		n.large[sorted[i]] = min(n.large[sorted[i]], math.Nextafter(n.large[sorted[i+1]], 0))
	}
	for _, v := range n.large {
		n.unusual[math.Float64bits(v)], n.unusual[math.Float64bits(-v)] = true, true
	}
}

// valueOf returns the value that the script gets for a number of the inputs.
func (n *numbers) valueOf(number []byte) float64 {
	digits, isNegative := bytes.CutPrefix(number, []byte("-"))
	if len(digits) < minLargeDigits {
		return parseFloat(number)
	}
	switch v, isLarge := n.large[string(digits)]; {
	case !isLarge:
		return parseFloat(number)
	case isNegative:
		return -v
	default:
		return v
	}
}

// forScript returns an input as the script must parse it, or nil if that is the input itself.
func (n *numbers) forScript(input []byte) (out []byte) {
	if len(n.large) < 2 {
		return nil
	}
	done := 0
	walk(input, func(t *token) {
		if t.isNumber() && len(t.text) >= minLargeDigits {
			if v := n.valueOf(t.text); v != parseFloat(t.text) {
				out, done = strconv.AppendFloat(append(out, input[done:t.start]...), v, 'e', -1, 64), t.start+len(t.text)
			}
		}
	})
	if out == nil {
		return nil
	}
	return append(out, input[done:]...)
}

// restore returns a script's JSON with the original digits, also where they have become text.
func (n *numbers) restore(result []byte, texts map[string]string) []byte {
	if len(n.unusual) == 0 {
		return result
	}
	n.index()
	var copies map[uint64][]uint64
	out, done := make([]byte, 0, len(result)), 0
	walk(result, func(t *token) {
		if !t.isNumber() {
			return
		}
		v := parseFloat(t.text)
		bits, number := math.Float64bits(v), []byte(nil)
		if n.unusual[bits] {
			if number = n.find(combine(bits, t.path), combine(bits, t.name)); number == nil {
				if copies == nil {
					copies = copiesIn(n.code)
				}
				for _, from := range copies[t.name] {
					if number = n.find(combine(bits, from)); number != nil {
						break
					}
				}
			}
			// A count must not become 2.0 because some weight is.
			if isWhole := v == math.Trunc(v) && math.Abs(v) < 1<<53; number == nil && (!isWhole || isExotic(v)) {
				number = n.find(combine(bits, 0))
			}
		}
		switch {
		case number != nil:
		case math.IsInf(v, 0):
			number = []byte("null")
		case v == 0:
			number = []byte("0")
		default:
			number = t.text
		}
		out, done = append(appendText(out, result[done:t.start], texts), number...), t.start+len(t.text)
	})
	return appendText(out, result[done:], texts)
}

// index fills spellings. Only a value with several needs its paths.
func (n *numbers) index() {
	n.spellings = make(map[uint64]place)
	each := func(visit func(t *token, bits uint64, at place)) {
		for i, input := range n.inputs {
			walk(input, func(t *token) {
				if !t.isNumber() {
					return
				}
				if bits := math.Float64bits(n.valueOf(t.text)); n.unusual[bits] {
					visit(t, bits, place{uint32(i), uint32(t.start), uint32(t.start + len(t.text))})
				}
			})
		}
	}
	isMixed := false
	each(func(t *token, bits uint64, at place) {
		for _, key := range [...]uint64{combine(bits, 0), combine(bits, t.name)} {
			if _, isKnown := n.spellings[key]; !isKnown {
				n.spellings[key] = at
			} else if !bytes.Equal(n.find(key), t.text) {
				n.spellings[key], isMixed = place{}, true
			}
		}
	})
	if isMixed {
		each(func(t *token, bits uint64, at place) {
			if at.input == 1 && n.find(combine(bits, t.name)) == nil {
				n.spellings[combine(bits, t.path)] = at
			}
		})
	}
}

// find returns the spelling for the first key that has exactly one, or nil.
func (n *numbers) find(keys ...uint64) []byte {
	for _, key := range keys {
		if at := n.spellings[key]; at.end > 0 {
			return n.inputs[at.input][at.start:at.end]
		}
	}
	return nil
}

// fieldCopy matches code such as "amount: order.total," and "p.amount = p.total;".
var fieldCopy = regexp.MustCompile(`([\w$]+)["'\]]*\s*[:=]\s*[\w$.?\[\]]*[.\[]["']?([\w$]+)["'\]]*\s*[,;}\n]`)

// copiesIn returns, for the name of each field, the names of those that the code copies into it.
func copiesIn(code string) map[uint64][]uint64 {
	copies := make(map[uint64][]uint64)
	for _, m := range fieldCopy.FindAllStringSubmatch(code, -1) {
		to := maphash.String(seed, m[1])
		copies[to] = append(copies[to], maphash.String(seed, m[2]))
	}
	return copies
}

// texts returns the digits of each large integer by the text that JavaScript makes of it. It leaves out
// a text that the script may have from a string or its code.
func (n *numbers) texts() map[string]string {
	if len(n.large) == 0 {
		return nil
	}
	texts := make(map[string]string, len(n.large))
	for digits, v := range n.large {
		format := byte('f')
		if v >= 1e21 {
			format = 'e'
		}
		texts[strconv.FormatFloat(v, format, -1, 64)] = digits
	}
	forget := func(text []byte) {
		eachLongNumber(text, func(start, end int) { delete(texts, string(text[start:end])) })
	}
	forget([]byte(n.code))
	for _, input := range n.inputs {
		done := 0
		walk(input, func(t *token) {
			if t.isNumber() {
				forget(input[done:t.start])
				done = t.start + len(t.text)
			}
		})
		forget(input[done:])
	}
	return texts
}

// appendText appends text, in which it replaces the numbers that texts has.
func appendText(out, text []byte, texts map[string]string) []byte {
	if len(texts) == 0 {
		return append(out, text...)
	}
	return appendReplaced(out, text, func(rounded []byte) (digits string, ok bool) {
		digits, ok = texts[string(rounded)]
		return digits, ok
	})
}

func appendReplaced(out, text []byte, digitsOf func(rounded []byte) (string, bool)) []byte {
	done := 0
	eachLongNumber(text, func(start, end int) {
		if digits, ok := digitsOf(text[start:end]); ok {
			out, done = append(append(out, text[done:start]...), digits...), end
		}
	})
	return append(out, text[done:]...)
}

var strictComparison = regexp.MustCompile(`[=!]==|includes|indexOf|\.has\(|switch`)

// isInVariable reports whether a variable has the digits of a large integer that JavaScript spells
// differently, in a script that may compare the two as texts.
func (n *numbers) isInVariable() (found bool) {
	if len(n.large) == 0 || !strictComparison.MatchString(n.code) {
		return false
	}
	var webhook struct {
		Env jsontext.Value `json:"env"`
	}
	_ = json.Unmarshal(n.inputs[0], &webhook) // the server wrote it
	eachLongNumber(webhook.Env, func(start, end int) {
		digits := string(webhook.Env[start:end])
		v, isLarge := n.large[digits]
		found = found || isLarge && strconv.FormatFloat(v, 'f', -1, 64) != digits
	})
	return found
}

// eachLongNumber visits what may be a large integer in any text: many digits, or one like 1.25e+21.
func eachLongNumber(text []byte, visit func(start, end int)) {
	endOfDigits := func(i int) int {
		for i < len(text) && isDigit(text[i]) {
			i++
		}
		return i
	}
	for start := 0; start < len(text); start++ {
		end := endOfDigits(start)
		if end == start+1 {
			exponent := end
			if end < len(text) && text[end] == '.' {
				exponent = endOfDigits(end + 1)
			}
			if bytes.HasPrefix(text[exponent:], []byte("e+")) {
				end = endOfDigits(exponent + 2)
				visit(start, end)
			}
		} else if end-start >= minLargeDigits {
			visit(start, end)
		}
		start = end
	}
}
