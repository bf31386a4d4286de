package jsondec

// ParseObject parses a body that is a JSON object. It calls member to read each value.
func ParseObject(body []byte, maxWarnings int, member func(d *Decoder, name []byte) error) (*Warnings, error) {
	d := &Decoder{}
	d.Limit = maxWarnings
	d.Reset(body)
	return &d.Warnings, d.ReadBody(func(name []byte) error { return member(d, name) })
}

// ParseOptionalObject is like ParseObject, but accepts an empty body.
func ParseOptionalObject(body []byte, maxWarnings int, member func(d *Decoder, name []byte) error) (*Warnings, error) {
	if len(body) == 0 {
		return &Warnings{Limit: maxWarnings}, nil
	}
	return ParseObject(body, maxWarnings, member)
}

// ParseEmptyObject parses an optional body on a route that has no fields.
func ParseEmptyObject(body []byte, maxWarnings int) (*Warnings, error) {
	return ParseOptionalObject(body, maxWarnings, (*Decoder).SkipUnknown)
}
