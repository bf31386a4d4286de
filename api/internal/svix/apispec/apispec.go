// Package apispec reads event types from the webhooks of an OpenAPI document, in JSON or YAML.
//
// It reads no file or URL and starts no goroutines. Its time and memory are bounded, however large the
// document would be with all YAML aliases and references expanded. An error names the line and the JSON
// Pointer.
//
// References are not expanded in place. Instead, each referenced schema is copied once into the
// "definitions" of the resulting schema; see bundler. All event types of one import are stored in a
// single log command, so their total size is limited.
package apispec

import (
	"cmp"
	"slices"
	"strings"

	"github.com/harepost/harepost/api/internal/svix/rest"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/internal/textfile"
)

// Limits on the result. It is stored as one command.
const (
	maxWebhooks   = 5000
	maxTotalBytes = 16 << 20
	maxChoices    = 100 // media types of a body, and examples of one
)

// methods are the operations that a webhook can have, the usual one first.
var methods = []string{"post", "put", "patch", "get", "delete", "options", "head", "trace"}

// A reader makes event types from a document.
type reader struct {
	*document
	refsBytes int // see maxRefsBytes
}

// EventTypes returns an event type for each entry of "webhooks" and "x-webhooks", sorted by name.
func EventTypes(text []byte) ([]fanout.ImportedType, error) {
	text, err := textfile.UTF8(text)
	if err != nil {
		return nil, err
	}
	d, err := parse(text)
	if err != nil {
		return nil, err
	}
	r := reader{document: d}
	webhooks, err := r.webhooks()
	if err != nil {
		return nil, err
	}
	types, names, size := make([]fanout.ImportedType, 0, len(webhooks)), make(map[string]bool), 0
	for _, webhook := range webhooks {
		t, err := r.eventType(webhook)
		if err != nil {
			return nil, err
		}
		if names[t.Name] {
			return nil, webhook.value.errorf("is a second webhook with the name %q", t.Name)
		}
		if size += len(t.Schemas) + len(t.Description) + len(strings.Join(t.FeatureFlags(), "")); size > maxTotalBytes {
			return nil, webhook.value.errorf("brings the event types to more than %d bytes: import the webhooks in several parts", maxTotalBytes)
		}
		types, names[t.Name] = append(types, t), true
	}
	slices.SortFunc(types, func(a, b fanout.ImportedType) int { return strings.Compare(a.Name, b.Name) })
	return types, nil
}

// webhooks returns the entries of both sections. Of one that is in both, the standard section's counts.
func (r *reader) webhooks() (all []member, err error) {
	standard, extension := r.root.given("webhooks"), r.root.given("x-webhooks")
	if standard == nil && extension == nil {
		return nil, r.root.errorf("has neither webhooks nor x-webhooks at its top level, which is where OpenAPI lists the events")
	}
	if standard, err = r.follow(standard); err != nil {
		return nil, err
	}
	if extension, err = r.follow(extension); err != nil {
		return nil, err
	}
	if standard != nil {
		all = slices.Clone(standard.members)
	}
	if extension != nil {
		all = append(all, slices.DeleteFunc(slices.Clone(extension.members), func(m member) bool { return standard.get(m.name) != nil })...)
	}
	all = slices.DeleteFunc(all, func(m member) bool {
		return strings.HasPrefix(m.name, "x-") && operationOf(m.value) == nil && m.value.get("$ref") == nil // an extension
	})
	if len(all) > maxWebhooks {
		return nil, r.root.errorf("has %d webhooks; the limit is %d: import them in several parts", len(all), maxWebhooks)
	}
	return all, nil
}

func operationOf(item *value) (operation *value) {
	for _, method := range methods {
		operation = cmp.Or(operation, item.given(method))
	}
	return operation
}

func (r *reader) eventType(webhook member) (t fanout.ImportedType, err error) {
	item, err := r.follow(webhook.value)
	if err != nil {
		return t, err
	}
	operation, err := r.follow(operationOf(item))
	if err != nil {
		return t, err
	} else if operation == nil {
		return t, item.errorf("has no operation: put the webhook under post")
	}
	for _, m := range operation.members {
		if m.name != "requestBody" && strings.EqualFold(strings.ReplaceAll(m.name, "_", ""), "requestBody") {
			return t, m.value.errorf("must be spelled requestBody") // or the type would lose its schema
		}
	}
	body, err := r.follow(operation.given("requestBody"))
	if err != nil {
		return t, err
	}
	if t.Name = webhook.name; !isName(t.Name) {
		if id := operation.get("operationId"); id.is('"') && isName(id.text) {
			t.Name = id.text
		} else {
			return t, webhook.value.errorf("cannot name an event type: its key or its operationId %s, and not dots alone", rest.NameRule)
		}
	}
	if t.Description, err = descriptionOf(operation, item, body); err != nil {
		return t, err
	}
	if err := readMarks(&t, operation, item); err != nil {
		return t, err
	}
	t.Schemas, err = r.schemas(body)
	return t, err
}

func isName(text string) bool { return rest.IsName(text) && strings.Trim(text, ".") != "" }

// descriptionOf returns the first description or summary of the objects.
func descriptionOf(objects ...*value) (string, error) {
	for _, object := range objects {
		for _, name := range []string{"description", "summary"} {
			switch v := object.given(name); {
			case v == nil:
			case v.is('{') || v.is('['):
				return "", v.errorf("must be a text")
			case rest.TextFault(v.text) != "":
				return "", v.errorf("%s", rest.TextFault(v.text))
			case v.text != "":
				return v.text, nil
			}
		}
	}
	return "", nil
}

// readMarks reads "deprecated" and Svix's extensions. A wrong flag is an error, because ignoring it
// would show the type to every customer.
func readMarks(t *fanout.ImportedType, operation, item *value) error {
	get := func(name string) *value { return cmp.Or(operation.given(name), item.given(name)) }
	if v := get("deprecated"); v != nil {
		if t.Deprecated = v.is('t'); !t.Deprecated && !v.is('f') {
			return v.errorf("must be true or false")
		}
	}
	if v := get("x-svix-group-name"); v != nil {
		t.GroupName = v.text
		if !v.is('"') || !rest.IsGroupName(v.text) {
			return v.errorf("must be one line of at most 256 bytes")
		}
	}
	v := cmp.Or(get("x-svix-feature-flags"), get("x-svix-feature-flag"))
	if t.KeepsFlags = v == nil; t.KeepsFlags {
		return nil
	}
	items := []member{{value: v}}
	if v.is('[') {
		items = v.members
	}
	if len(items) > rest.MaxFeatureFlags {
		return v.errorf("must have at most %d items", rest.MaxFeatureFlags)
	}
	var flags []string
	for _, flag := range items {
		if !flag.value.is('"') || !rest.IsName(flag.value.text) {
			return flag.value.errorf("%s", rest.NameRule)
		}
		if !slices.Contains(flags, flag.value.text) {
			flags = append(flags, flag.value.text)
		}
	}
	t.SetFeatureFlags(flags)
	return nil
}

// schemas returns the schemas of an event type with a request's body, or nil if that describes nothing.
func (r *reader) schemas(body *value) ([]byte, error) {
	content, err := choices(body.given("content"))
	if len(content) == 0 {
		return nil, err
	}
	isJSON := func(m member) bool { return strings.Contains(strings.ToLower(clip(m.name)), "json") }
	media := cmp.Or(body.get("content").get("application/json"), content[max(slices.IndexFunc(content, isJSON), 0)].value)
	if media.is('n') {
		return nil, nil
	}
	if media, err = r.follow(media); err != nil {
		return nil, err
	}
	examples, err := r.examples(media)
	root := media.given("schema")
	if err != nil || root == nil && examples == nil {
		return nil, err
	}
	return r.bundle(cmp.Or(root, &value{kind: '{', line: media.line, parent: media}), examples)
}

// examples returns the examples of a media type, except those in other files.
func (r *reader) examples(media *value) (all []*value, err error) {
	if example := media.given("example"); example != nil {
		all = append(all, example)
	}
	named, err := choices(media.given("examples"))
	for _, m := range named {
		example, err := r.follow(m.value)
		if err != nil {
			return nil, err
		}
		if v := cmp.Or(example.given("value"), example.given("dataValue")); v != nil {
			all = append(all, v)
		}
	}
	return all, err
}

// choices returns the members of an object of media types or examples, which may be nil.
func choices(v *value) ([]member, error) {
	switch {
	case v == nil:
		return nil, nil
	case !v.is('{') || len(v.members) > maxChoices:
		return nil, v.errorf("must be an object with at most %d members", maxChoices)
	}
	return v.members, nil
}
