package jsondec

import "unicode/utf8"

// ParseObject parses a body that is a JSON object. It calls member to read each value.
func ParseObject(body []byte, maxWarnings int, member func(d *Decoder, name []byte) error) (*Warnings, error) {
	d := &Decoder{}
	d.Limit = maxWarnings
	d.Reset(body)
	d.Rewind(utf8.Valid(d.src)) // member is called only once for each member, so there is no Retry
	if err := d.OpenBody(); err != nil {
		return nil, err
	}
	for {
		name, more, err := d.NextMember()
		if err != nil {
			return nil, err
		}
		if !more {
			return &d.Warnings, d.CloseBody("object")
		}
		if err := member(d, name); err != nil {
			return nil, err
		}
	}
}

// ParseOptionalObject is like ParseObject, but accepts an empty body.
func ParseOptionalObject(body []byte, maxWarnings int, member func(d *Decoder, name []byte) error) (*Warnings, error) {
	if len(body) == 0 {
		return &Warnings{}, nil
	}
	return ParseObject(body, maxWarnings, member)
}

// ParseEmptyObject parses an optional body on a route that has no fields.
func ParseEmptyObject(body []byte, maxWarnings int) (*Warnings, error) {
	return ParseOptionalObject(body, maxWarnings, (*Decoder).SkipUnknown)
}
