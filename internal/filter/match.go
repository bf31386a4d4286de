package filter

import (
	"bytes"
	"cmp"
	"time"

	"github.com/go-json-experiment/json"
)

// An Event is what filters test. Its fields must not change after the first Match.
type Event struct {
	ID, Topic      string // an empty ID is missing
	Time           time.Time
	Channels, Tags []string // under "metadata"
	Data           []byte   // missing unless it is JSON

	fields map[string]*value
	data   value
	steps  int // taken by all filters so far
}

// One filter can search an array once for each of its conditions, and an event can meet a thousand
// filters. So all of them together get baseSteps, and stepsPerByte for each byte of Data. A step is
// one comparison, or bytesPerStep of a search in a string.
const (
	baseSteps    = 250_000
	stepsPerByte = 4
	bytesPerStep = 16
)

// take counts steps, and reports whether the event has had that many left.
func (e *Event) take(steps int) bool {
	e.steps += steps
	return e.steps <= baseSteps+stepsPerByte*len(e.Data)
}

// field returns a field of the event, or nil.
func (e *Event) field(name string) *value {
	if name == "data" {
		if e.data.raw == nil {
			e.data.raw = bytes.TrimSpace(e.Data)
			if !e.data.isContainer() && !isValid(e.data.raw) {
				e.data.raw = []byte{}
			}
		}
		if len(e.data.raw) == 0 {
			return nil
		}
		return &e.data
	}
	if v, ok := e.fields[name]; ok || name == "id" && e.ID == "" {
		return v
	}
	var content any
	switch name {
	case "id":
		content = e.ID
	case "topic":
		content = e.Topic
	case "time":
		content = e.Time.UTC().Format(time.RFC3339)
	default:
		content = map[string][]string{"channels": e.Channels, "tags": e.Tags}
	}
	raw, _ := json.Marshal(content, lenient...) // strings cannot fail
	if e.fields == nil {
		e.fields = make(map[string]*value)
	}
	e.fields[name] = &value{raw: raw}
	return e.fields[name]
}

// Match reports whether an event passes the filter. Once the event's steps are used up, every
// filter passes: a surplus webhook does less harm than a missing one.
func (f *Filter) Match(e *Event) bool { return f.Explain(e) == "" }

// Explain returns the path of a field whose condition the event fails, or "" if it passes.
func (f *Filter) Explain(e *Event) (path string) {
	if f.err != nil {
		return "$filter"
	}
	m := matcher{event: e}
	if m.test(&f.root, nil) || !e.take(0) {
		return ""
	}
	return cmp.Or(m.failed, "$not")
}

type matcher struct {
	event  *Event
	failed string // the path of the last member that has failed on its own account
}

// test reports whether v meets c. A condition without a path tests the event, and ignores v.
func (m *matcher) test(c *condition, v *value) bool {
	if !m.event.take(1) {
		return false
	}
	switch kind := v.kind(); c.op {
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
		met := m.test(&c.parts[0], v)
		m.failed = ""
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
	// Opening reads the array again, which only nested arrays could repeat without bound.
	if v.kind() != '[' || !v.decoded && !m.event.take(len(v.raw)/bytesPerStep) {
		return false
	}
	for i := 0; i < len(v.open()) && m.event.take(0); i++ {
		if m.test(c, &v.items[i]) {
			return true
		}
	}
	return false
}

// compare applies an operator that needs a value. Operands of the wrong type fail it.
func (m *matcher) compare(c *condition, v *value) bool {
	operands := c.operand.items
	if !m.event.take(len(c.operand.raw) / bytesPerStep) {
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
		list, wanted, ok = v, operand, m.event.take(len(v.open()))
	case v.kind() == '"' && operand.kind() == '"':
		// A nearly matching search costs more with a longer operand.
		ok = m.event.take(len(v.raw) / bytesPerStep * (1 + len(operand.text)/64))
		return ok && bytes.Contains(v.scalar().text, operand.text), ok
	}
	for i := 0; ok && !found && i < len(list.items); i++ {
		found = equal(&list.items[i], wanted)
	}
	return found, ok
}
