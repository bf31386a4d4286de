package jsondec

// ParseObject parses a JSON object in one pass, and calls member to read each value. It is for the
// items of a source, which are as frequent as sends, and may be cut off. A handler uses package fields.
func ParseObject(text []byte, member func(d *Decoder, name []byte) error) error {
	d := &Decoder{}
	d.Reset(text)
	return d.ReadBody(func(name []byte) error { return member(d, name) })
}
