package sendreq

import (
	"errors"
	"regexp"
	"strings"

	"github.com/harepost/harepost/api/internal/jsondec"
	"github.com/harepost/harepost/api/internal/problem"
)

// A spelling has both names of a field of several words.
type spelling struct {
	snake []byte
	camel string
}

// The fields of each object of a send that have a name in camel case. They are read in this order, so
// a field follows those that decide whether it is valid.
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
//
// Members in camel case are read last, and never fail the request, because earlier releases accept
// any value for them. If check is not nil, it validates one of them against the other fields.
func (r *Request) readFields(field string, spellings []spelling, read, check func(name []byte) error) (err error) {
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
	end := r.Reader
	defer func() { r.Reader = end }()
	r.Reader = object
	given, err := r.findValues(field, spellings)
	if err != nil {
		return err
	}
	for _, s := range spellings {
		value, hasCamel := given[s.camel]
		if _, hasSnake := given[string(s.snake)]; hasCamel && hasSnake {
			r.warnIgnored(field, s, string(s.snake)+" is given too")
		} else if hasCamel {
			r.Reader = value
			if err := r.tryField(s.snake, read, check); err != nil {
				r.warnIgnored(field, s, briefReason(err))
			}
		}
	}
	return nil
}

// findValues reads an object again. It returns a reader at each value that has a name of spellings
// and is not null.
func (r *Request) findValues(field string, spellings []spelling) (map[string]jsondec.Reader, error) {
	values := map[string]jsondec.Reader{}
	err := r.ReadObject(field, func(name []byte) error {
		for _, s := range spellings {
			if (string(name) == s.camel || string(name) == string(s.snake)) && r.Peek() != 'n' {
				values[alias(name)] = r.Reader
			}
		}
		_, err := r.Value()
		return err
	})
	return values, err
}

// tryField reads and checks one value. After an error, the send and its warnings are as before.
func (r *Request) tryField(name []byte, read, check func(name []byte) error) error {
	fields, warnings := r.sendFields, r.Warnings
	r.isCamelCase = true
	err := read(name)
	r.isCamelCase = fields.isCamelCase
	if err == nil {
		fieldsRead, warningsRead := r.sendFields, r.Warnings
		if check != nil {
			err = check(name)
		}
		if err == nil {
			fields, warnings = fieldsRead, warningsRead // without the effects of check, which finish repeats
		}
	}
	r.sendFields, r.Warnings = fields, warnings
	return err
}

func (r *Request) warnIgnored(object string, s spelling, reason string) {
	r.Warn(`field "` + strings.TrimPrefix(object+"."+s.camel, ".") + `" ignored: ` + reason)
}

// briefReason returns the part of an error that says what is wrong with a field.
func briefReason(err error) string {
	text := err.Error()
	if p, ok := errors.AsType[*problem.Problem](err); ok {
		if text = p.Message; !strings.Contains(text, ": ") {
			text = p.Detail
		}
	}
	return problem.Clip([]byte(text))
}
