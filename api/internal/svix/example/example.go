// Package example finds or builds an example payload from an event type's JSON Schemas.
//
// It follows references only within the schema, and starts no goroutines. Its work is bounded, however
// large the schema would be with all references expanded. A built payload has the schema's structure,
// but may violate a keyword such as "pattern" or "not".
package example

import (
	"encoding/json/jsontext"
)

// A Source says where a payload comes from.
type Source string

// The sources, the preferred one first.
const (
	Given       Source = "example"     // an example of the whole schema
	Fields      Source = "fields"      // built from its properties
	Placeholder Source = "placeholder" // the schema describes nothing, or too much
)

const placeholder = `{"test":true}`

// An Example is the payload of an event type's test events.
type Example struct {
	Payload jsontext.Value // may alias the schemas
	Source  Source
	Version string // of the schema
}

// Of returns the example for version 1 of schemas, or else for their last version.
func Of(eventType string, schemas []byte) Example {
	d := newDocument()
	versions := d.members(&node{raw: schemas})
	if len(versions) == 0 {
		return Example{jsontext.Value(placeholder), Placeholder, ""}
	}
	version := versions[len(versions)-1]
	for _, v := range versions {
		if v.name == "1" {
			version = v
		}
	}
	d.root = version.value
	for _, onlyRequired := range []bool{false, true} {
		b := builder{document: d, eventType: eventType, onlyRequired: onlyRequired, open: make(map[*node]bool)}
		if source := b.writeRoot(); source != Placeholder {
			return Example{b.out, source, version.name}
		}
	}
	return Example{jsontext.Value(placeholder), Placeholder, version.name}
}

// Listed returns an item of "examples" in version 1 of schemas, or nil.
func Listed(schemas []byte, index int) jsontext.Value {
	d := newDocument()
	if items := d.items(d.get(d.get(&node{raw: schemas}, "1"), "examples")); index < len(items) {
		return items[index].value.raw
	}
	return nil
}
