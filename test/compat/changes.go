package compat

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// changesSuffix ends the name of a file that has only the changes since the previous release.
// Each of its lines removes a line of the old text, or adds a line of the new text, with its number there:
//
//	-12 harepost send --data: value
//	+12 harepost send --data: -d, value
const changesSuffix = ".changes"

// changesBetween returns the changes that turn one text into another. They are the fewest if the lines are sorted.
func changesBetween(oldText, newText string) string {
	var changes strings.Builder
	old, current := strings.Split(oldText, "\n"), strings.Split(newText, "\n")
	for i, j := 0, 0; i < len(old) || j < len(current); {
		switch {
		case i < len(old) && j < len(current) && old[i] == current[j]:
			i++
			j++
		case i < len(old) && !slices.Contains(current[j:], old[i]):
			fmt.Fprintf(&changes, "-%d %s\n", i+1, old[i])
			i++
		default:
			fmt.Fprintf(&changes, "+%d %s\n", j+1, current[j])
			j++
		}
	}
	return changes.String()
}

// applyChanges is the inverse of changesBetween.
func applyChanges(oldText, changes string) (string, error) {
	lines, shift := strings.Split(oldText, "\n"), 0 // shift is how far the changes have moved the remaining old lines
	for change := range strings.Lines(changes) {
		place, line, _ := strings.Cut(strings.TrimSuffix(change, "\n"), " ")
		number, _ := strconv.Atoi(place)
		removed := -number - 1 + shift
		switch {
		case number > 0 && number <= len(lines)+1:
			lines = slices.Insert(lines, number-1, line)
			shift++
		case number < 0 && removed >= 0 && removed < len(lines) && lines[removed] == line:
			lines = slices.Delete(lines, removed, removed+1)
			shift--
		default:
			return "", fmt.Errorf("the change %q does not fit the previous release's text", change)
		}
	}
	return strings.Join(lines, "\n"), nil
}
