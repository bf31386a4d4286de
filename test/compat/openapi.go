package compat

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/getkin/kin-openapi/openapi3"
)

// API returns the contract of an OpenAPI document: routes with their statuses and parameters, and
// the typed fields of requests and responses.
//
//	POST /v1/send: 202, 400, apiKey, requires a body
//	POST /v1/send body .target: string
//	POST /v1/send 202 .queue_id: string
//	POST /v1/send errors .error: string
//
// References are resolved, so schemas may be renamed and shared in other ways.
func API(document []byte) (Items, error) {
	spec, err := openapi3.NewLoader().LoadFromData(document)
	if err != nil {
		return nil, fmt.Errorf("compat: load the OpenAPI document: %w", err)
	}
	items := Items{}
	for path, item := range spec.Paths.Map() {
		for method, operation := range item.Operations() {
			o := apiOperation{items, method + " " + path}
			security := operation.Security
			if security == nil {
				security = &spec.Security
			}
			o.addAccess(*security)
			o.addParameters(slices.Concat(item.Parameters, operation.Parameters))
			if operation.RequestBody != nil {
				o.addBody(operation.RequestBody.Value)
			}
			for status, response := range operation.Responses.Map() {
				o.addResponse(status, response.Value)
			}
		}
	}
	return items, nil
}

// An apiOperation adds the items of one method of one path.
type apiOperation struct {
	items Items
	name  string // as in "GET /v1/deliveries"
}

// addAccess adds the ways to authenticate, of which a client uses one.
func (o apiOperation) addAccess(ways openapi3.SecurityRequirements) {
	if len(ways) == 0 {
		ways = openapi3.SecurityRequirements{{}}
	}
	for _, way := range ways {
		o.items.Add(o.name, cmp.Or(strings.Join(slices.Sorted(maps.Keys(way)), " and "), "no key"))
	}
}

func (o apiOperation) addParameters(list openapi3.Parameters) {
	for _, ref := range list {
		p := ref.Value
		name := p.Name
		switch p.In {
		case openapi3.ParameterInPath:
			continue // it is in the operation's name
		case openapi3.ParameterInQuery:
			name = "?" + name
		}
		if p.Required {
			o.items.Add(o.name, "requires "+name)
		}
		apiValue{o.items, o.name + " " + name, true, nil}.add("", p.Schema)
	}
}

func (o apiOperation) addBody(b *openapi3.RequestBody) {
	if b.Required {
		o.items.Add(o.name, "requires a body")
	}
	apiValue{o.items, o.name + " body", true, nil}.addContent(b.Content)
}

// addResponse adds a response. Responses with status 400 and above share one name, because they have
// the same fields: listed separately, they would make up half of the list.
func (o apiOperation) addResponse(status string, r *openapi3.Response) {
	o.items.Add(o.name, status)
	if status >= "400" {
		status = "errors"
	}
	v := apiValue{o.items, o.name + " " + status, false, nil}
	for header := range r.Headers {
		o.items.Add(v.name, header)
	}
	v.addContent(r.Content)
}

// An apiValue adds the items of a parameter, or of a request's or response's body.
type apiValue struct {
	items   Items
	name    string
	request bool
	within  []*openapi3.Schema // the value is part of these, outermost first
}

// addContent adds the media types, and the fields of JSON.
func (v apiValue) addContent(content openapi3.Content) {
	for mediaType, media := range content {
		v.items.Add(v.name, mediaType)
		if mediaType == "application/json" {
			v.add("", media.Schema)
		}
	}
}

// add recursively adds the value at a path such as ".data[].queue_id".
func (v apiValue) add(path string, ref *openapi3.SchemaRef) {
	s := ref.Value
	if slices.Contains(v.within, s) {
		return // recursive schema
	}
	v.within = append(slices.Clone(v.within), s)
	v.items.Add(v.at(path), v.types(s)...)
	if s.Format != "" {
		v.items.Add(v.at(path), s.Format)
	}
	for _, word := range append(slices.Clone(s.Enum), s.Const) {
		if word != nil { // null is among the types
			v.items.Add(v.at(path), fmt.Sprintf("%q", word))
		}
	}
	for field, value := range s.Properties {
		required := slices.Contains(s.Required, field)
		if v.request && required {
			v.items.Add(v.at(path), "requires ."+field)
		}
		if !v.request && !required {
			v.items.Add(v.at(path+"."+field), "may be absent")
		}
		v.add(path+"."+field, value)
	}
	if s.Items != nil {
		v.add(path+"[]", s.Items)
	}
	if values := s.AdditionalProperties.Schema; values != nil {
		v.add(path+"{}", values)
	}
	for _, part := range s.AllOf {
		v.add(path, part)
	}
	for _, variant := range slices.Concat(s.AnyOf, s.OneOf) {
		v.add(path, variant)
		for field := range variant.Value.Properties {
			if !v.request {
				v.items.Add(v.at(path+"."+field), "may be absent") // another variant may have come
			}
		}
	}
}

func (v apiValue) at(path string) string { return strings.TrimSpace(v.name + " " + path) }

// types returns the facts about a value's types. A request may gain types, so each is a separate
// fact. A response may not, so they form one fact.
func (v apiValue) types(s *openapi3.Schema) []string {
	if v.request {
		return s.Type.Slice()
	}
	var types, facts []string
	for _, t := range s.Type.Slice() {
		if t == "null" {
			facts = append(facts, "may be null")
		} else {
			types = append(types, t)
		}
	}
	if len(types) > 0 {
		facts = append(facts, strings.Join(types, "|"))
	}
	return facts
}
