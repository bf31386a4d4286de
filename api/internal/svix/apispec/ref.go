package apispec

import (
	"cmp"
	"net/url"
	"strings"
)

// Limits on references.
const (
	maxRefBytes  = 1024
	maxRefChain  = 32
	maxRefsBytes = 64 << 20 // of all that are followed, which bounds the time
)

// lookUp returns the target of a $ref, and the base for the references inside that.
//
// base is the schema around the reference, or nil. Generators embed whole schemas whose pointers
// start there, with or without the $id that makes this right.
func (r *reader) lookUp(ref, base *value) (target, newBase *value, err error) {
	if !ref.is('"') || len(ref.text) > maxRefBytes {
		return nil, nil, ref.errorf("must be a text of at most %d bytes", maxRefBytes)
	}
	if r.refsBytes += len(ref.text); r.refsBytes > maxRefsBytes {
		return nil, nil, ref.errorf("is one reference too many: import the webhooks in several parts")
	}
	if target := r.named[ref.text]; target != nil && target.get("$id") != nil {
		return target, target, nil
	} else if target != nil {
		return target, base, nil
	}
	resource, pointer, _ := strings.Cut(ref.text, "#")
	if decoded, err := url.PathUnescape(pointer); err == nil {
		pointer = decoded
	}
	if resource != "" {
		if base = r.named[resource]; base == nil {
			return nil, nil, ref.errorf("names %q, but the server reads no other file or URL: bundle the document into one file", clip(resource))
		}
	}
	if pointer == "" || pointer[0] == '/' {
		inBase, inDocument := base.find(pointer), r.root.find(pointer)
		if inBase != nil && (inDocument == nil || pointer == "" || base.get("$id") != nil) {
			return inBase, base, nil
		} else if inDocument != nil && pointer != "" && resource == "" {
			return inDocument, r.baseOf(inDocument), nil
		}
	}
	return nil, nil, ref.errorf("names %q, which the document does not have", clip(ref.text))
}

// baseOf returns the nearest schema around v that has an $id or definitions, or else v.
func (r *reader) baseOf(v *value) *value {
	for at := v; at != nil && at != r.root; at = at.parent {
		if isBase(at) {
			return at
		}
	}
	return v
}

func isBase(v *value) bool {
	return v.get("$id").is('"') || cmp.Or(v.get("$defs"), v.get("definitions")).is('{')
}

// follow returns the object that v is or refers to, or nil for nil.
func (r *reader) follow(v *value) (_ *value, err error) {
	for hops := 0; v.get("$ref") != nil; hops++ {
		if hops == maxRefChain {
			return nil, v.errorf("is in a circle of references, or a chain of more than %d", maxRefChain)
		}
		if v, _, err = r.lookUp(v.get("$ref"), nil); err != nil {
			return nil, err
		}
	}
	if v != nil && !v.is('{') {
		return nil, v.errorf("must be an object")
	}
	return v, nil
}
