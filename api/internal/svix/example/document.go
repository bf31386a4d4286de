package example

import (
	"encoding/json/jsontext"
	"net/url"
	"strconv"
	"strings"

	"github.com/harepost/harepost/api/internal/jsondec"
)

// Limits on reading one event type's schemas. Beyond them, objects and lists count as empty.
const (
	maxReadBytes = 32 << 20 // each level of nesting reads its bytes again
	maxNodes     = 50_000
)

// A node is a JSON value whose members are read when they are needed. A nil node is an absent one.
type node struct {
	raw     jsontext.Value
	members []member // of an object, or without names of a list
	byName  map[string]*node
	isRead  bool
}

type member struct {
	name  string
	value *node
}

func (n *node) is(kind jsontext.Kind) bool { return n != nil && n.raw.Kind() == kind }

// text returns the content of a string, and "" for any other value.
func (n *node) text() string {
	if !n.is('"') {
		return ""
	}
	return string(jsondec.Unquote(n.raw))
}

// A document reads the nodes of one schema.
type document struct {
	root                 *node
	targets              map[*node]*node  // of each reference so far
	named                map[string]*node // definitions by their $id, or by "#" and their $anchor
	bytesLeft, nodesLeft int
}

func newDocument() *document {
	return &document{targets: make(map[*node]*node), bytesLeft: maxReadBytes, nodesLeft: maxNodes}
}

// members returns the members of an object.
func (d *document) members(n *node) []member { return d.read(n, '{') }

// items returns the items of a list.
func (d *document) items(n *node) []member { return d.read(n, '[') }

// get returns a member of an object, or nil.
func (d *document) get(n *node, name string) *node {
	if d.members(n) == nil {
		return nil
	}
	return n.byName[name]
}

func (d *document) read(n *node, kind jsontext.Kind) []member {
	if !n.is(kind) {
		return nil
	}
	if n.isRead || d.bytesLeft < len(n.raw) || d.nodesLeft == 0 {
		return n.members
	}
	n.isRead, d.bytesLeft = true, d.bytesLeft-len(n.raw)
	r := jsondec.NewReader(n.raw)
	r.AllowInvalidUTF8()
	add := func(quotedName jsontext.Value) error {
		raw, err := r.Value()
		if err != nil || d.nodesLeft == 0 {
			return err
		}
		d.nodesLeft--
		m := member{value: &node{raw: raw}}
		if quotedName != nil {
			m.name = string(jsondec.Unquote(quotedName))
			n.byName[m.name] = m.value
		}
		n.members = append(n.members, m)
		return nil
	}
	// Stored schemas are valid JSON.
	if kind == '{' {
		n.byName = make(map[string]*node)
		_ = r.Members(add)
	} else {
		_ = r.Elements(func() error { return add(nil) })
	}
	return n.members
}

// target returns the schema that the value of a $ref names, or nil if the document lacks it.
func (d *document) target(ref *node) *node {
	if _, known := d.targets[ref]; !known && ref.is('"') {
		d.targets[ref] = d.lookUp(ref.text())
	}
	return d.targets[ref]
}

var unescapeToken = strings.NewReplacer("~1", "/", "~0", "~")

func (d *document) lookUp(ref string) *node {
	resource, fragment, _ := strings.Cut(ref, "#")
	if decoded, err := url.PathUnescape(fragment); err == nil {
		fragment = decoded
	}
	if fragment != "" && fragment[0] != '/' {
		return d.definition("#" + fragment)
	}
	at := d.root
	if resource != "" {
		at = d.definition(resource)
	}
	for _, token := range strings.Split(fragment, "/")[1:] {
		if i, err := strconv.Atoi(token); err == nil && i >= 0 && i < len(d.items(at)) {
			at = at.members[i].value
		} else {
			at = d.get(at, unescapeToken.Replace(token))
		}
	}
	return at
}

// definition returns the root or one of its definitions, by an $id or by "#" and an $anchor.
func (d *document) definition(name string) *node {
	if d.named == nil {
		d.named = make(map[string]*node)
		for _, list := range [][]member{d.members(d.get(d.root, "definitions")), d.members(d.get(d.root, "$defs")), {{value: d.root}}} {
			for _, m := range list {
				d.named[strings.TrimSuffix(d.get(m.value, "$id").text(), "#")] = m.value
				d.named["#"+d.get(m.value, "$anchor").text()] = m.value
			}
		}
	}
	return d.named[name]
}
