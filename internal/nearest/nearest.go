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

// ByWords returns up to three names that share words with text, as a renamed or guessed setting does.
// Words end at "-" and "_". The name with the most letters in shared words comes first, and among
// equals the one with the smallest distance.
func ByWords(text string, names []string) []string {
	if len(text) > maxChars {
		return nil
	}
	words := func(name string) []string {
		return strings.FieldsFunc(strings.ToLower(name), func(c rune) bool { return c == '-' || c == '_' })
	}
	typed := words(text)
	shared := func(name string) (letters int) {
		for _, word := range words(name) {
			if slices.Contains(typed, word) {
				letters += len(word)
			}
		}
		return letters
	}
	far := func(name string) int { return distance([]rune(strings.ToLower(text)), []rune(strings.ToLower(name))) }
	near := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return shared(name) == 0 })
	slices.SortStableFunc(near, func(a, b string) int { return cmp.Or(shared(b)-shared(a), far(a)-far(b)) })
	return near[:min(len(near), maxSuggestions)]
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
