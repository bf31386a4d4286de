package compat

import (
	"cmp"
	"maps"
	"slices"
	"strings"
)

// Items maps the name of each public feature to the facts that users rely on.
//
//	harepost send --data: value, -d, $HAREPOST_SEND_DATA
//
// A fact must not disappear, unless it is a burden on the user: one that begins with "requires " or
// "may ", as in "may be null". A burden may be removed but not added.
type Items map[string][]string

// Add adds an item, or further facts about it.
func (items Items) Add(name string, facts ...string) {
	for _, fact := range facts {
		if !slices.Contains(items[name], fact) {
			items[name] = append(items[name], fact)
		}
	}
	if items[name] == nil {
		items[name] = []string{}
	}
}

// String returns the items sorted, one per line.
func (items Items) String() string {
	var text strings.Builder
	for _, name := range slices.Sorted(maps.Keys(items)) {
		text.WriteString(name)
		if facts := items[name]; len(facts) > 0 {
			text.WriteString(": " + strings.Join(slices.Sorted(slices.Values(facts)), ", "))
		}
		text.WriteByte('\n')
	}
	return text.String()
}

// parseItems is the inverse of String.
func parseItems(text string) Items {
	items := Items{}
	for line := range strings.Lines(text) {
		name, facts, found := strings.Cut(strings.TrimSuffix(line, "\n"), ": ")
		items.Add(name)
		if found {
			items.Add(name, strings.Split(facts, ", ")...)
		}
	}
	return items
}

// A Break is a difference that programs written against a release may not survive.
type Break struct {
	Item   string // the item's name, optionally with one fact
	Change string // description of the change
}

// Breaks returns the removed items and facts, and the burdens added to released items. The parts of
// a removed item are not listed separately.
func Breaks(released, current Items) []Break {
	var breaks []Break
	var gone []string
	for _, name := range slices.Sorted(maps.Keys(released)) {
		facts, found := current[name]
		if !found {
			if !slices.ContainsFunc(gone, func(whole string) bool { return isPart(name, whole) }) {
				gone = append(gone, name)
				breaks = append(breaks, Break{name, "is gone"})
			}
			continue
		}
		for _, fact := range released[name] {
			if !isBurden(fact) && !slices.Contains(facts, fact) && !isStillNumber(name, fact, facts) {
				breaks = append(breaks, Break{name + ": " + fact, "is gone, there is: " + cmp.Or(strings.Join(facts, ", "), "nothing")})
			}
		}
		for _, fact := range facts {
			if isBurden(fact) && !slices.Contains(released[name], fact) {
				breaks = append(breaks, Break{name + ": " + fact, "is new, and older programs do not expect it"})
			}
		}
	}
	return breaks
}

// isStillNumber reports whether a response's field that could have a fraction is still a number. A
// sample of it, such as a duration, is whole by chance.
func isStillNumber(name, fact string, facts []string) bool {
	isNumber := func(types string) bool { return types == "number" || types == "integer|number" }
	return strings.Contains(name, " 200 ") && isNumber(fact) && (slices.ContainsFunc(facts, isNumber) || slices.Contains(facts, "integer"))
}

func isBurden(fact string) bool {
	return strings.HasPrefix(fact, "requires ") || strings.HasPrefix(fact, "may ")
}

// isPart reports whether name is a sub-item of whole. For example, "harepost send --data"
// is part of "harepost send".
func isPart(name, whole string) bool {
	rest, found := strings.CutPrefix(name, whole)
	return found && rest != "" && strings.ContainsRune(" .[{", rune(rest[0]))
}
