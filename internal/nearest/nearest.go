// Package nearest finds the names that a user may have meant.
package nearest

import (
	"cmp"
	"slices"
	"strings"
)

const (
	maxSuggestions = 3
	maxChars       = 256 // longer texts are not compared
	minPartChars   = 3

	minMistypedWordChars = 6 // one error turns a shorter word into another, such as "tag" into "lag"
)

// Names returns up to three names that differ from text by case or by typing errors, or else that
// contain it. The nearest comes first.
func Names(text string, names []string) []string {
	near := Mistyped(text, names)
	if len(near) > 0 || len(text) < minPartChars {
		return near
	}
	for _, name := range names {
		if len(near) < maxSuggestions && strings.Contains(strings.ToLower(name), strings.ToLower(text)) && !slices.Contains(near, name) {
			near = append(near, name)
		}
	}
	return near
}

// Mistyped is Names without the names that merely contain text. It allows one error, or two in a
// text of eight characters or more.
func Mistyped(text string, names []string) []string {
	typed := []rune(strings.ToLower(text))
	allowed := min(max(len(typed)/4, 1), 2)
	errors := map[string]int{}
	var near []string
	for _, name := range names {
		other := []rune(strings.ToLower(name))
		if _, seen := errors[name]; seen || name == "" || len(typed) > maxChars || max(len(other)-len(typed), len(typed)-len(other)) > allowed {
			continue
		}
		if errors[name] = distance(typed, other); errors[name] <= allowed {
			near = append(near, name)
		}
	}
	slices.SortStableFunc(near, func(a, b string) int { return cmp.Compare(errors[a], errors[b]) })
	return near[:min(len(near), maxSuggestions)]
}

// genericWords say what kind of value a setting has, or what it belongs to, but not what it is about.
var genericWords = strings.Fields("account api app endpoint file id in key no per secret to token url version")

// ByWords returns up to three names that share a topic and half of text's letters with it, as a renamed
// or guessed setting does. The name with the most letters in shared words comes first, and among equals
// the one with the smallest distance.
func ByWords(text string, names []string) []string {
	if len(text) > maxChars {
		return nil
	}
	shared := func(name string) int { return len(strings.Join(sharedWords(text, name), "")) }
	far := func(name string) int { return distance([]rune(strings.ToLower(text)), []rune(strings.ToLower(name))) }
	letters := len(strings.Join(words(text), ""))
	near := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !SharesTopic(text, name) || 2*shared(name) < letters })
	slices.SortStableFunc(near, func(a, b string) int { return cmp.Or(shared(b)-shared(a), far(a)-far(b)) })
	return near[:min(len(near), maxSuggestions)]
}

// SharesTopic reports whether text has a word of name other than a generic one such as "secret".
func SharesTopic(text, name string) bool {
	return slices.ContainsFunc(sharedWords(text, name), func(word string) bool { return !slices.Contains(genericWords, word) })
}

// sharedWords returns the words of text that name has too. A long word may have a typing error.
func sharedWords(text, name string) []string {
	return slices.DeleteFunc(words(text), func(word string) bool {
		return !slices.ContainsFunc(words(name), func(other string) bool {
			return word == other || len(word) >= minMistypedWordChars && distance([]rune(word), []rune(other)) == 1
		})
	})
}

// words splits a name at "-" and "_".
func words(name string) []string {
	return strings.FieldsFunc(strings.ToLower(name), func(c rune) bool { return c == '-' || c == '_' })
}

// distance counts the insertions, deletions, replacements and swaps of neighbours that turn a into b.
func distance(a, b []rune) int {
	older, previous, row := make([]int, len(b)+1), make([]int, len(b)+1), make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range a {
		older, previous, row = previous, row, older
		row[0] = i + 1
		for j := range b {
			replaced := previous[j]
			if a[i] != b[j] {
				replaced++
			}
			row[j+1] = min(replaced, previous[j+1]+1, row[j]+1)
			if i > 0 && j > 0 && a[i] == b[j-1] && a[i-1] == b[j] {
				row[j+1] = min(row[j+1], older[j-1]+1)
			}
		}
	}
	return row[len(b)]
}

// Question returns `; did you mean "a" or "b"?` for the end of an error, or "" without names.
func Question(names []string) string {
	if len(names) == 0 {
		return ""
	}
	return `; did you mean "` + strings.Join(names, `" or "`) + `"?`
}
