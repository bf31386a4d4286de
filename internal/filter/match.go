package filter

import (
	"bytes"
	"cmp"
	"encoding/json/jsontext"
	"fmt"
	"math"
	"strings"
)

// One filter can search an array once for each of its conditions, and an event can meet a thousand
// filters. So all of them together get a share of baseSteps, and stepsPerByte for each byte of Data.
// Each gets at least minSteps. A step is one comparison, or bytesPerStep of a search in a string.
const (
	baseSteps    = 250_000
	stepsPerByte = 4
	minSteps     = 256
	bytesPerStep = 16
)

// Try is Match with bounded work: all filters of an event together get a limited number of steps. If
// those do not suffice, the event neither passes nor is decided.
func Try(f *Filter, e *Event) (passes, decided bool) {
	steps := max(baseSteps+stepsPerByte*len(e.Data)-e.steps, minSteps)
	m := matcher{event: e, stepsLeft: steps}
	passes = m.run(f)
	e.steps += steps - max(m.stepsLeft, 0)
	return passes && m.stepsLeft >= 0, m.stepsLeft >= 0
}

// Match reports whether an event passes the filter. Its work grows with the payload's size
// multiplied by the filter's size.
func (f *Filter) Match(e *Event) bool {
	m := matcher{event: e, stepsLeft: math.MaxInt}
	return m.run(f)
}

// Explain returns the path of a field whose condition the event fails, or "" if it passes.
func (f *Filter) Explain(e *Event) (path string) {
	path, _ = Why(f, e)
	return path
}

// Why is Explain with a sentence, if the values alone do not show why the event fails.
func Why(f *Filter, e *Event) (path, reason string) {
	m := matcher{event: e, stepsLeft: math.MaxInt}
	switch {
	case m.run(f):
		return "", ""
	case f.err != nil:
		return "$filter", ""
	case e.unreadable && m.metPayload:
		return "data", "the payload cannot be read: it is binary, malformed JSON, or nested too deeply"
	}
	return cmp.Or(m.failed, "$not"), m.clash.String()
}

// A clash is a condition that has failed for the type of its value.
type clash struct {
	condition   *condition
	got, wanted jsontext.Kind
}

var kindNames = map[jsontext.Kind]string{'"': "text", '0': "a number", 't': "a boolean", 'f': "a boolean", '[': "a list", '{': "an object"}

func (c clash) String() string {
	if c.condition == nil {
		return ""
	}
	text := fmt.Sprintf("%.100s is %s, and the filter compares it with %s", c.condition.path, kindNames[c.got], kindNames[c.wanted])
	switch op := c.condition.op; {
	case op == opContainsAll:
		return text + ": for any of its values use $in"
	case c.got == '[' && (op == opIn || op == opNin):
		return text + ": for a list with any of these values use $or"
	}
	return text
}

type matcher struct {
	event     *Event
	stepsLeft int  // below zero, the result means nothing
	negated   bool // within an odd number of $not

	failed     string // the path of the last member that has failed on its own account
	clash      clash  // the last one within conditions that have failed
	metPayload bool
}

func (m *matcher) run(f *Filter) bool { return f.err == nil && m.test(&f.root, nil) }

// take counts steps, and reports whether that many were left.
func (m *matcher) take(steps int) bool {
	m.stepsLeft -= steps
	return m.stepsLeft >= 0
}

// test reports whether v meets c. A condition without a path tests the event, and ignores v.
func (m *matcher) test(c *condition, v *value) bool {
	if !m.take(1) {
		return false
	}
	if m.event.unreadable && c.readsPayload() {
		m.metPayload = true
		return m.negated // the result is unknown, so it must not help the event to pass
	}
	earlier := m.clash
	met := m.apply(c, v)
	if met || c.op == opNot {
		m.clash = earlier
	} else if v != nil && (c.op == opLiteral || c.op == opContainsAll || c.op >= opEq) {
		m.noteClash(c, v.kind())
	}
	return met
}

// readsPayload reports whether c needs the content of the payload itself.
func (c *condition) readsPayload() bool {
	if c.op == opMember {
		return c.path != c.name && strings.HasPrefix(c.path, "data.")
	}
	return c.path == "data" && (c.op < opAnd || c.op > opExist)
}

// noteClash records a comparison that has failed, if that is for the type of its value.
func (m *matcher) noteClash(c *condition, got jsontext.Kind) {
	wanted := c.operand.kind()
	hasList := wanted == '[' && c.op >= opIn
	searchesLists := c.op == opLiteral || !hasList && (c.op == opIn || c.op == opNin)
	switch {
	case got == '[' && searchesLists:
		return
	case hasList && len(c.operand.items) > 0:
		for i := range c.operand.items {
			if wanted = c.operand.items[i].kind(); wanted == got || !m.take(1) {
				return
			}
		}
	}
	areBooleans := (got == 't' || got == 'f') && (wanted == 't' || wanted == 'f')
	if got != wanted && got != 'n' && wanted != 'n' && !areBooleans {
		m.clash = clash{c, got, wanted}
	}
}

func (m *matcher) apply(c *condition, v *value) bool {
	kind := v.kind()
	switch c.op {
	case opMember:
		return m.testMember(c, v)
	case opAnd:
		return m.all(c.parts, v)
	case opOr:
		for i := range c.parts {
			if m.test(&c.parts[i], v) {
				return true
			}
		}
		return false
	case opNot:
		m.negated = !m.negated
		met := m.test(&c.parts[0], v)
		m.negated, m.failed = !m.negated, ""
		return !met
	case opExist:
		return (v != nil) == (c.operand.kind() == 't')
	case opContainsAll:
		for i := range c.parts {
			if !m.anyElement(&c.parts[i], v) {
				return false
			}
		}
		return kind == '['
	case opObject:
		return m.anyElement(c, v) || (kind == '{' || c.path == "") && m.all(c.parts, v)
	case opLiteral:
		return m.anyElement(c, v) || equal(v, c.operand)
	}
	return v != nil && m.compare(c, v)
}

func (m *matcher) testMember(c *condition, v *value) bool {
	switch {
	case c.path == c.name:
		v = m.event.field(c.name)
	case v.kind() == '{':
		v = v.member(c.name)
	default:
		v = nil
	}
	m.failed = ""
	met := m.test(&c.parts[0], v)
	if !met && m.failed == "" {
		m.failed = c.path
	}
	return met
}

func (m *matcher) all(conditions []condition, v *value) bool {
	for i := range conditions {
		if !m.test(&conditions[i], v) {
			return false
		}
	}
	return true
}

// anyElement reports whether v is an array with an element that meets c.
func (m *matcher) anyElement(c *condition, v *value) bool {
	if v.kind() != '[' || !v.decoded && !m.take(len(v.raw)/bytesPerStep) {
		return false
	}
	for i := 0; i < len(v.open()) && m.take(0); i++ {
		if m.test(c, &v.items[i]) {
			return true
		}
	}
	return false
}

// compare applies an operator that needs a value. Operands of the wrong type fail it.
func (m *matcher) compare(c *condition, v *value) bool {
	operands := c.operand.items
	if !m.take(len(c.operand.raw) / bytesPerStep) {
		return false
	}
	switch c.op {
	case opEq, opNeq:
		return equal(v, c.operand) == (c.op == opEq)
	case opIn, opNin:
		found, ok := m.in(v, c.operand)
		return ok && found == (c.op == opIn)
	case opStartsWith, opEndsWith:
		has := bytes.HasPrefix
		if c.op == opEndsWith {
			has = bytes.HasSuffix
		}
		if v.kind() != '"' {
			return false
		}
		for i := range operands {
			if has(v.scalar().text, operands[i].text) {
				return true
			}
		}
		return c.operand.kind() == '"' && has(v.scalar().text, c.operand.text)
	}
	order, ok := compare(v, c.operand)
	return ok && (order > 0 && c.op <= opGte || order < 0 && c.op >= opLt || order == 0 && (c.op == opGte || c.op == opLte))
}

// in looks for v in a list, or for the operand in a string or an array. ok is false for other types.
func (m *matcher) in(v, operand *value) (found, ok bool) {
	list, wanted := operand, v
	switch {
	case operand.kind() == '[':
		ok = !v.isContainer()
	case v.kind() == '[':
		list, wanted, ok = v, operand, m.take(len(v.open()))
	case v.kind() == '"' && operand.kind() == '"':
		// A nearly matching search costs more with a longer operand.
		ok = m.take(len(v.raw) / bytesPerStep * (1 + len(operand.text)/64))
		return ok && bytes.Contains(v.scalar().text, operand.text), ok
	}
	for i := 0; ok && !found && i < len(list.items); i++ {
		found = equal(&list.items[i], wanted)
	}
	return found, ok
}
