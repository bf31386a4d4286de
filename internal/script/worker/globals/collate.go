package globals

import (
	"encoding/json/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"unicode"

	"golang.org/x/text/unicode/norm"
)

// A weight is the position of a character in a sort order. It consists of the base letter, the rank of
// the accent among that letter's accents, and the rank of the variant, such as upper case, among the
// variants with that accent. The zero value means that the character is unknown.
type weight struct {
	letter          uint16
	accent, variant uint8
}

// An order is how a locale sorts characters.
type order struct {
	weights [1 << 16]weight
	tails   map[rune]string // the further letters of a character that counts as several, such as ß
}

// orders has the orders by their locale, and by their text, since most locales share one.
var orders sync.Map

// orderOf returns a locale's order, or nil if its table has none.
func orderOf(locale string) *order {
	o, found := orders.Load(locale)
	if !found {
		text := lookUp(locale, "order")
		if o, found = orders.Load(text); !found {
			o, _ = orders.LoadOrStore(text, parseOrder(text))
		}
		orders.Store(locale, o)
	}
	return o.(*order)
}

// parseOrder reads pairs of a step and a character. The character follows the last one as a new letter
// (<), accent (;) or variant (,), equals it (=), or is in its tail (+). The step - adds all characters
// up to this one as new letters.
func parseOrder(text string) *order {
	if text == "" {
		return nil
	}
	var unquoted string
	_ = json.Unmarshal([]byte(text), &unquoted) // the generator wrote it
	o, pairs := &order{tails: map[rune]string{}}, []rune(unquoted)
	var w weight
	var last rune
	for pair := range slices.Chunk(pairs, 2) {
		switch pair[0] {
		case '+':
			o.tails[last] += string(pair[1])
			continue
		case '-':
			for r := last + 1; r < pair[1]; r++ {
				w = weight{letter: w.letter + 1}
				o.weights[r] = w
			}
			fallthrough
		case '<':
			w = weight{letter: w.letter + 1}
		case ';':
			w.accent, w.variant = w.accent+1, 0
		case ',':
			w.variant++
		}
		last, o.weights[pair[1]] = pair[1], w
	}
	return o
}

// An element is a letter of a text, as it is compared.
type element struct {
	letter, accent, variant int
	isUpper                 bool
	isKnown                 bool
}

// maxComparedBytes bounds the memory of a key, which is outside the script's limit.
const maxComparedBytes = 8 << 10

// elements converts a text. The rules are the words of a collator's options.
func (o *order) elements(text, rules string) []element {
	numeric, ignoresPunctuation := strings.Contains(rules, "numeric"), strings.Contains(rules, "ignorePunctuation")
	needsCase := strings.Contains(rules, "case") || strings.Contains(rules, "upper") || strings.Contains(rules, "lower")
	isCut := len(text) > maxComparedBytes
	text = norm.NFC.String(text[:min(len(text), maxComparedBytes)])
	all, end := make([]element, 0, len(text)), 0
	for i, r := range text {
		switch {
		case i < end:
		case numeric && '0' <= r && r <= '9': // a number precedes other digits, and sorts by its length first
			end = len(text) - len(strings.TrimLeft(text[i:], "0123456789"))
			digits := strings.TrimLeft(text[i:end], "0")
			all = append(all, element{letter: 2*int(o.weights['0'].letter) - 1, isKnown: true}, element{letter: len(digits), isKnown: true})
			for _, digit := range digits {
				all = append(all, element{letter: int(digit), isKnown: true})
			}
		case int(r) >= len(o.weights) || o.weights[r].letter == 0:
			all = append(all, element{letter: 2*len(o.weights) + int(r)})
		case '가' <= r && r <= '힣' && (r-'가')%28 != 0: // a final consonant is a letter of its own, after all syllables
			final := (r - '가') % 28
			all = append(all, element{letter: 2 * int(o.weights[r-final].letter), isKnown: true},
				element{letter: 2*int(o.weights['힣'].letter) + 1, isKnown: true}, element{letter: int(final), isKnown: true})
		case ignoresPunctuation && (unicode.IsPunct(r) || unicode.IsSpace(r)):
		default: // Unicode's categories tell the case only of ordinary letters
			w, isUpper := o.weights[r], unicode.IsUpper(r)
			all = append(all, element{2 * int(w.letter), int(w.accent), int(w.variant), isUpper, !needsCase || !unicode.In(r, unicode.Hiragana, unicode.Katakana, unicode.Lt)})
			for _, next := range o.tails[r] {
				all = append(all, element{letter: 2 * int(o.weights[next].letter), isUpper: isUpper, isKnown: true})
			}
		}
	}
	if isCut {
		all = append(all, element{})
	}
	return all
}

// sortKey returns a number, a space and a key. Keys have the order that Intl.Collator gives their texts.
// The number is the length of the key before the first unknown character, or Infinity.
func sortKey(locale, rules, text string) string {
	o, known := orderOf(locale), "Infinity"
	if o == nil {
		o, known = orderOf("en"), "0"
	}
	var letters, accents, variants []byte
	sensitivity, _, _ := strings.Cut(rules, " ")
	upperFirst := strings.Contains(rules, "upper")
	byCase := upperFirst || sensitivity == "case" || strings.Contains(rules, "lower")
	for _, e := range o.elements(text, rules) {
		if !e.isKnown && known == "Infinity" {
			known = strconv.Itoa(len(letters))
		}
		letters = append(letters, byte(1+e.letter>>14), byte(e.letter>>7&127), byte(e.letter&127)) // ASCII, for JavaScript
		if sensitivity == "accent" || sensitivity == "variant" {
			accents = append(accents, byte(e.accent))
		}
		var variant byte
		if byCase && e.isUpper != upperFirst {
			variant = 64
		}
		if sensitivity == "variant" {
			variants = append(variants, variant+byte(e.variant))
		} else if sensitivity == "case" {
			variants = append(variants, variant)
		}
	}
	return known + " " + string(letters) + "\x00" + string(accents) + string(variants)
}
