package filter

import (
	"cmp"
	"encoding/json/v2"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"
)

// Mistake returns the first part of a filter that probably does not do what its author meant, with the
// right spelling, or "". The text continues the word "filter". f may be nil.
//
// Such a filter parses and has a meaning, which earlier releases have stored.
func Mistake(f *Filter) string {
	if f == nil || f.err != nil {
		return ""
	}
	var r review
	r.check(&f.root)
	return r.first
}

// Warnings describes the first name of a filter that has a dot, if there is one. Such a name may be
// meant as a path, but payloads also have keys with dots, so it is no [Mistake]. f may be nil.
func Warnings(f *Filter) []string {
	if f == nil || f.err != nil {
		return nil
	}
	var r review
	r.check(&f.root)
	if r.dotted == "" {
		return nil
	}
	const format = "the filter's name %.60q is no path, and matches only a key with that dot: for nested fields write %.200s"
	return []string{fmt.Sprintf(format, r.dotted, nested(r.dotted))}
}

// Never returns why no event can pass a filter, as Mistake does, or "". f may be nil.
func Never(f *Filter) string {
	switch {
	case f == nil:
		return ""
	case f.err != nil:
		return f.err.Error()
	}
	return new(review).check(&f.root)
}

// A review looks for mistakes. It knows the type of every field except the payload's fields.
type review struct {
	first  string
	dotted string // the first name that looks like a path
	inList bool   // the conditions apply to one channel or tag
}

// note records a mistake of c, and returns its text.
func (r *review) note(c *condition, format string, args ...any) string {
	text := fmt.Sprintf(format, args...)
	if c.path != "" {
		text = fmt.Sprintf("has at %.100s %s", c.path, text)
	}
	r.first = cmp.Or(r.first, text)
	return text
}

// check returns why no value meets c, or "".
func (r *review) check(c *condition) (never string) {
	switch c.op {
	case opNot:
		if inner := &c.parts[0]; inner.op == opObject && inner.path == "" && len(inner.parts) == 0 {
			return r.note(c, "has an empty $not, which excludes every message")
		}
		r.check(&c.parts[0])
		return ""
	case opOr:
		all := true
		for i := range c.parts {
			why := r.check(&c.parts[i])
			never, all = cmp.Or(never, why), all && why != ""
		}
		if !all {
			return ""
		}
		return never
	case opMember:
		never = r.checkName(c)
	case opContainsAll:
		if r.isText(c.path) {
			return r.note(c, `a list, which matches only a list with all of its values: for any of them write {"$in":%.200s}`, c.operand.raw)
		}
		r.inList = isList(c.path)
		defer func() { r.inList = false }()
	case opAnd:
		never = r.checkRange(c)
	case opObject:
		if len(c.parts) == 0 && (r.isText(c.path) || isList(c.path)) {
			return r.note(c, "an empty object, which matches only objects: for every value leave the field out")
		}
	default:
		return r.checkComparison(c)
	}
	for i := range c.parts {
		never = cmp.Or(never, r.check(&c.parts[i]))
	}
	return never
}

func (r *review) isText(path string) bool {
	return r.inList || path == "id" || path == "topic" || path == "time"
}

func isList(path string) bool { return path == "metadata.channels" || path == "metadata.tags" }

func (r *review) checkName(c *condition) (never string) {
	parent := &condition{path: strings.TrimSuffix(strings.TrimSuffix(c.path, c.name), ".")}
	if r.isText(parent.path) || isList(parent.path) {
		if slices.Contains(operatorNames, "$"+c.name) {
			return r.note(parent, "the field %q, which it lacks: write %q", c.name, "$"+c.name)
		}
		return r.note(parent, "the field %.60q, but it has no fields", c.name)
	}
	if nested(c.name) != "" {
		r.dotted = cmp.Or(r.dotted, c.name)
	} else if m := indexedName.FindStringSubmatch(c.name); m != nil {
		r.note(parent, "the name %.60q with an index, which is no path: for any element write %.60q", c.name, m[1])
	} else if c.name == "" {
		r.note(parent, `an empty name: if a shell has replaced an operator such as "$gte", put the filter into single quotes`)
	} else if slices.Contains(bareOperators, c.name) {
		r.note(parent, "the field %q: for the operator write %q", c.name, "$"+c.name)
	}
	return ""
}

var indexedName = regexp.MustCompile(`^(\w+)\[(\d*|\*)\]$`)

// bareOperators are the operators without their $ that are unlikely names of a payload's fields.
var bareOperators = []string{"neq", "gt", "gte", "lt", "lte", "nin", "startsWith", "endsWith"}

// nested spells a name with dots as nested objects. It returns "" for a name that looks like no path.
func nested(name string) string {
	names := strings.Split(name, ".")
	if len(names) == 1 || len(names) > MaxDepth || slices.Contains(names, "") {
		return ""
	}
	spelling := "…"
	for _, name := range slices.Backward(names) {
		spelling = fmt.Sprintf("{%.60q:%s}", name, spelling)
	}
	return spelling
}

// checkRange finds bounds that leave no value between them.
func (r *review) checkRange(c *condition) (never string) {
	for _, low := range c.parts {
		for _, high := range c.parts {
			if low.op != opGt && low.op != opGte || high.op != opLt && high.op != opLte {
				continue
			}
			order, ok := compare(low.operand, high.operand)
			excludesBound := low.op == opGt || high.op == opLt
			if !ok || order > 0 || order == 0 && excludesBound {
				return r.note(c, "%s and %s, which no value meets together: correct a bound, or put each into $or", operatorNames[low.op], operatorNames[high.op])
			}
		}
	}
	return ""
}

// checkComparison checks a condition that has an operand.
func (r *review) checkComparison(c *condition) (never string) {
	kind, name := c.operand.kind(), operatorNames[c.op]
	hasList := kind == '[' && c.op >= opIn
	switch known := r.isText(c.path) || isList(c.path) || c.path == "metadata"; {
	case hasList && len(c.operand.items) == 0 && c.op != opNin:
		return r.note(c, "%s with an empty list, which no value meets", name)
	case !known:
		return ""
	case c.op == opExist:
		if kind == 'f' && c.path != "id" {
			return r.note(c, `"$exist":false, but every message has that field; an empty list is {"$eq":[]}`)
		}
		return ""
	case c.path == "metadata":
		if kind == '{' {
			return ""
		}
		return unlessNegated(c, r.note(c, `a condition on the whole object: write {"metadata":{"channels":…}} or {"metadata":{"tags":…}}`))
	case !r.isText(c.path) && c.op != opLiteral && (hasList || c.op != opIn && c.op != opNin):
		return r.checkList(c)
	}
	operands := []value{*c.operand}
	if hasList {
		operands = c.operand.items
	}
	unmet := 0
	for i := range operands {
		if why := r.checkText(c, &operands[i]); why != "" {
			never, unmet = cmp.Or(never, why), unmet+1
		}
	}
	if unmet < len(operands) || c.op == opNin {
		return ""
	}
	return unlessNegated(c, never)
}

// unlessNegated returns why a comparison never holds, unless c is its opposite.
func unlessNegated(c *condition, never string) string {
	if c.op == opNeq {
		return ""
	}
	return never
}

// checkList checks an operator for single values, which c applies to channels or tags.
func (r *review) checkList(c *condition) (never string) {
	operand := fmt.Sprintf("%.200s", c.operand.raw)
	spelling := fmt.Sprintf(`for any element write [{%q:%s}]`, operatorNames[c.op], operand)
	switch c.op {
	case opIn:
		spelling = `for any of these write {"$or":` + operand + `}`
	case opNin:
		spelling = `for none of these write {"$not":{"$or":` + operand + `}}`
	case opEq, opNeq:
		if c.operand.kind() == '[' {
			return ""
		}
		spelling = "write just " + operand
		if c.op == opNeq {
			spelling = `write {"$not":` + operand + `}`
		}
	}
	return unlessNegated(c, r.note(c, "%s, which needs a single value, but that field is a list: %s", operatorNames[c.op], spelling))
}

// checkText checks one operand for a field whose values are names or times.
func (r *review) checkText(c *condition, operand *value) (never string) {
	text, ordered := string(operand.text), c.op >= opGt && c.op <= opLte
	switch {
	case operand.kind() != '"' && c.path == "time":
		return r.note(c, `%.40s, but the time is text: write it like "2030-01-31T09:00:00Z"`, operand.raw)
	case operand.kind() == '0':
		return r.note(c, `the number %.40s, but that field has text: write "%.40[1]s"`, operand.raw)
	case operand.kind() != '"':
		return r.note(c, "%.40s, but that field has text", operand.raw)
	case c.path == "time":
		return r.checkTime(c, text, ordered)
	case c.path == "topic" && strings.Contains(text, ",") && !ordered:
		list, _ := json.Marshal(strings.Fields(strings.ReplaceAll(text, ",", " ")))
		return r.note(c, `%.100q, but no event type has a comma: for any of them write {"$in":%.200s}`, text, list)
	case !strings.Contains(text, "*") || ordered:
		return ""
	}
	form := "write {%s}"
	if !r.isText(c.path) {
		form = "write [{%s}]"
	}
	before, after, _ := strings.Cut(text, "*")
	starts, ends := fmt.Sprintf(`"$startsWith":%.100q`, before), fmt.Sprintf(`"$endsWith":%.100q`, after)
	spelling := fmt.Sprintf(form, starts+","+ends)
	switch {
	case text == "*":
		spelling = "for every value leave the field out"
	case strings.Contains(after, "*"):
		spelling = "use $startsWith, $endsWith, or $in with a part of the text"
	case after == "":
		spelling = fmt.Sprintf(form, starts)
	case before == "":
		spelling = fmt.Sprintf(form, ends)
	}
	return r.note(c, "%.100q, but * is no wildcard: %s", text, spelling)
}

// utcBound matches the texts whose bytes order them among times in UTC as their meaning does.
var utcBound = regexp.MustCompile(`^\d{4}(-\d\d(-\d\d(T\d\d(:\d\d(:\d\d(\.\d+)?(Z|[+-]00:00)?)?)?)?)?)?$`)

// checkTime checks a text that is compared with the time, which is in UTC and has whole seconds.
func (r *review) checkTime(c *condition, text string, ordered bool) (never string) {
	whole := c.op == opLiteral || c.op == opEq || c.op == opNeq || c.operand.kind() == '[' && c.op <= opNin
	spelling := `write it like "2030-01-31T09:00:00Z"`
	if whole && utcBound.MatchString(text) {
		spelling = fmt.Sprintf(`write {"$startsWith":%q}`, text)
	}
	for _, layout := range []string{time.RFC3339, "2006-01-02T15:04:05Z0700", "2006-01-02T15:04Z07:00", "2006-01-02T15:04:05", "2006-01-02T15:04"} {
		if t, err := time.Parse(layout, strings.Replace(strings.ToUpper(text), " ", "T", 1)); err == nil {
			utc := t.UTC().Format(time.RFC3339)
			spelling = fmt.Sprintf("write %q", utc)
			if utc == text {
				return ""
			}
			break
		}
	}
	if !whole && (utcBound.MatchString(text) || !ordered && !strings.Contains(text, "+")) {
		return ""
	}
	never = r.note(c, "%.60q, but the time is compared as text in UTC: %s", text, spelling)
	if ordered {
		return ""
	}
	return never
}
