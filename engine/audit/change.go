package audit

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// A Change names a field that was set. From and To are empty if the field had or has no value, or
// if its value may be secret.
type Change struct{ Field, From, To string }

// Changes lists the fields of one entry.
type Changes []Change

// maxValueBytes is enough for the origin of any URL.
const maxValueBytes = 280

// Add adds a change. It shortens long values.
func (c *Changes) Add(field, from, to string) {
	*c = append(*c, Change{field, shorten(from), shorten(to)})
}

func shorten(value string) string {
	if len(value) <= maxValueBytes {
		return value
	}
	return strings.ToValidUTF8(value[:maxValueBytes-len("…")], "") + "…"
}

// Value adds a field with both its values if they differ. They must not be secret. A zero time
// stands for no value.
func (c *Changes) Value(field string, from, to any) {
	if f, t := format(from), format(to); f != t {
		c.Add(field, f, t)
	}
}

func format(value any) string {
	switch v := value.(type) {
	case []string:
		return strings.Join(slices.Sorted(slices.Values(v)), ", ")
	case time.Time:
		if v.IsZero() {
			return ""
		}
		return v.UTC().Format(time.RFC3339Nano)
	}
	return fmt.Sprint(value)
}

// Hidden adds a field without its values if it has changed.
func (c *Changes) Hidden(field string, changed bool) {
	if changed {
		c.Add(field, "", "")
	}
}

// Has reports whether one of the fields has changed.
func (c Changes) Has(fields ...string) bool {
	return slices.ContainsFunc(c, func(change Change) bool { return slices.Contains(fields, change.Field) })
}

// MaxMergedURLs is how many values of the field "url" a merged entry keeps.
const MaxMergedURLs = 8

// After returns the earlier changes followed by c. It keeps the latest change of each field, and of
// the URL the latest that have set different origins. A remark may follow an origin after a space.
func (c Changes) After(earlier Changes) (merged Changes) {
	kept := make(map[string][]string)
	for _, change := range slices.Backward(slices.Concat(earlier, c)) {
		values := kept[change.Field]
		origin, _, _ := strings.Cut(change.To, " ")
		if values == nil || change.Field == "url" && len(values) < MaxMergedURLs && !slices.Contains(values, origin) {
			kept[change.Field], merged = append(values, origin), append(merged, change)
		}
	}
	slices.Reverse(merged)
	return merged
}
