package expected

import (
	"maps"
	"slices"
	"strings"
)

// Items maps the name of each public feature to the facts that users rely on.
//
//	harepost send --data: -d, value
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
