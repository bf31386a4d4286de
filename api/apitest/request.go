package apitest

import (
	"bytes"
	"errors"
	"fmt"
	"net/url"
	"strings"

	"github.com/getkin/kin-openapi/openapi3"
)

// CheckRequest returns an error if the document forbids the query or the JSON body of a request that
// the server has accepted. Like the server, it ignores unknown and empty parameters, and unknown
// fields.
func (c *Checker) CheckRequest(method, target string, body []byte) error {
	path, query, _ := strings.Cut(target, "?")
	template, item := c.find(path, true)
	op := operation(item, method)
	if op == nil {
		return nil // Check reports it
	}
	if err := errors.Join(c.checkQuery(op, query), c.checkRequestBody(op, body)); err != nil {
		return fmt.Errorf("%s %s?%s %.1000s was accepted, but is not as documented: %w", method, template, query, body, err)
	}
	return nil
}

func (c *Checker) checkQuery(op *openapi3.Operation, query string) error {
	values, _ := url.ParseQuery(query) // it keeps the pairs that are well-formed
	for name, texts := range values {
		p := op.Parameters.GetByInAndName(openapi3.ParameterInQuery, name)
		if p == nil || texts[0] == "" {
			continue
		}
		value := parseText(p.Schema.Value, texts[0])
		if items := p.Schema.Value.Items; items != nil {
			var list []any
			for _, text := range texts {
				list = append(list, parseText(items.Value, text))
			}
			value = list
		}
		if err := c.requests.validate(p.Schema, value); err != nil {
			return fmt.Errorf("the parameter %s: %w", name, err)
		}
	}
	return nil
}

func (c *Checker) checkRequestBody(op *openapi3.Operation, body []byte) error {
	if op.RequestBody == nil || !op.RequestBody.Value.Required && len(bytes.TrimSpace(body)) == 0 {
		return nil
	}
	const contentType = "application/json"
	schema := op.RequestBody.Value.Content.Get(contentType).Schema
	err := c.requests.checkBody(schema, contentType, body)
	if err != nil && c.requests.checkBody(schema, contentType, bytes.ReplaceAll(body, []byte("[]"), []byte("{}"))) == nil {
		return nil // the server reads an empty array as an empty object
	}
	return err
}
