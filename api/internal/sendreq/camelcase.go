package sendreq

import (
	"bytes"
	"errors"
	"regexp"
	"slices"
	"strings"

	"github.com/harepost/harepost/api/internal/jsondec"
	"github.com/harepost/harepost/api/internal/problem"
)

// A spelling has both names of a field of several words.
type spelling struct {
	snake []byte
	camel string
}

// The fields of each object of a send that have a name in camel case.
var (
	sendSpellings = spell("body_encoding", "retry_delay", "idempotency_key", "ordering_key", "on_failure",
		"failure_callback", "delay_ms", "not_before", "expires_at", "flow_key")
	policySpellings   = spell("max_attempts", "base_delay_ms", "max_delay_ms", "timeout_ms", "respect_retry_after", "retry_on")
	callbackSpellings = spell("retry_delay", "delay_ms", "each_attempt")
	quotaSpellings    = spell("period_seconds")
)

func spell(snakeNames ...string) (spellings []spelling) {
	wordStart := regexp.MustCompile(`_.`)
	for _, snake := range snakeNames {
		camel := wordStart.ReplaceAllStringFunc(snake, func(s string) string { return strings.ToUpper(s[1:]) })
		spellings = append(spellings, spelling{[]byte(snake), camel})
	}
	return spellings
}

// readFields reads an object, or with an empty field the whole body. It calls read with the name of
// each member, in snake case if spellings has it.
// Members in camel case are read last, so that the usual body is read once.
func (r *Request) readFields(field string, spellings []spelling, read func(name []byte) error) (err error) {
	object, hasCamelCase := r.Reader, false
	member := func(name []byte) error {
		for i := range spellings {
			if string(name) == spellings[i].camel {
				hasCamelCase = true
				_, err := r.Value()
				return err
			}
		}
		return read(name)
	}
	if field == "" {
		err = r.ReadBody(member)
	} else {
		err = r.ReadObject(field, member)
	}
	if err != nil || !hasCamelCase {
		return err
	}
	end, wasCamelCase := r.Reader, r.isCamelCase
	defer func() { r.Reader, r.isCamelCase = end, wasCamelCase }()
	r.Reader, r.isCamelCase = object, true
	given, err := r.findValues(field, spellings)
	for i := 0; i < len(spellings) && err == nil; i++ {
		s := spellings[i]
		camel, snake := given[s.camel], given[string(s.snake)]
		switch {
		case camel == nil, bytes.Equal(camel, snake):
		case snake != nil:
			err = problem.Refused(strings.TrimPrefix(field+"."+s.camel, "."), string(s.snake)+" has another value; give one of them")
		default:
			r.Reader, r.respelled = jsondec.NewReader(camel), append(r.respelled, s)
			err = read(s.snake)
		}
	}
	return err
}

// findValues reads an object again. It returns the values that have a name of spellings and are not null.
func (r *Request) findValues(field string, spellings []spelling) (map[string][]byte, error) {
	values := map[string][]byte{}
	err := r.ReadObject(field, func(name []byte) error {
		value, err := r.Value()
		for _, s := range spellings {
			if (string(name) == s.camel || string(name) == string(s.snake)) && value.Kind() != 'n' {
				values[alias(name)] = value
			}
		}
		return err
	})
	return values, err
}

// nameAsSpelled adds the request's own name of a field to an error that names it in snake case.
func (r *Request) nameAsSpelled(err error) error {
	if p, ok := errors.AsType[*problem.Problem](err); ok {
		for _, s := range slices.Backward(r.respelled) {
			if strings.Contains(p.Message, string(s.snake)) {
				named := *p
				named.Detail = strings.TrimPrefix(p.Detail+"; the request calls it "+s.camel, "; ")
				return &named
			}
		}
	}
	return err
}
