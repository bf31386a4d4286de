package apispec

import (
	"bytes"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
	"regexp"
)

// Limits on a document. They bound the memory and the stack for parsing it.
const (
	maxValues = 1_000_000
	maxDepth  = 256
)

var (
	errTooManyValues = fmt.Errorf("the document has more than %d values: leave out its paths and what only they use", maxValues)
	errTooDeep       = fmt.Errorf("the document has more than %d levels", maxDepth)
)

// A document is a parsed text.
type document struct {
	root   *value
	named  map[string]*value // schemas by their $id, or by "#" and their $anchor
	values int
}

// jsonStart tells JSON from YAML. Broken JSON must not be tried as YAML, which could misread it.
var jsonStart = regexp.MustCompile(`^\s*(\{\s*["}/]|/[/*])`)

// listStart matches a document that is a list, in JSON or YAML. It has no webhooks, and the YAML library
// would take 1 KB of memory for each of its values before that is known.
var listStart = regexp.MustCompile(`^(?:\s|[#%].*\n|---\s)*(?:\[|-\s)`)

var errList = errors.New("the document is a list: give an OpenAPI document, which has webhooks or x-webhooks at its top level")

func parse(text []byte) (d *document, err error) {
	if listStart.Match(text) {
		return nil, errList
	}
	d = &document{named: make(map[string]*value)}
	if jsonStart.Match(text) {
		d.root, err = d.parseJSON(text)
	} else {
		d.root, err = d.parseYAML(text)
	}
	return d, err
}

// count accounts for one more value.
func (d *document) count() error {
	d.values++
	if d.values > maxValues {
		return errTooManyValues
	}
	return nil
}

// register lets references find a finished object by its names.
func (d *document) register(v *value) {
	if id := v.get("$id"); id.is('"') && len(id.text) <= maxRefBytes {
		d.named[id.text] = v
	}
	if anchor := v.get("$anchor"); anchor.is('"') && len(anchor.text) <= maxRefBytes {
		d.named["#"+anchor.text] = v
	}
}

// A jsonParser builds the values of a JSON text.
type jsonParser struct {
	*document
	in      *jsontext.Decoder
	text    []byte
	line    int32 // at counted
	counted int64
}

func (d *document) parseJSON(text []byte) (*value, error) {
	p := jsonParser{document: d, in: jsontext.NewDecoder(bytes.NewBuffer(text)), text: text}
	if bytes.ContainsRune(bytes.TrimSpace(text), '\n') {
		p.line = 1
	}
	root, err := p.read(nil)
	if err == nil {
		if _, err = p.in.ReadToken(); err == io.EOF {
			return root, nil
		} else if err == nil {
			err = errors.New("more text follows the document")
		}
	}
	offset := p.in.InputOffset()
	if syntax, ok := errors.AsType[*jsontext.SyntacticError](err); ok {
		offset, err = syntax.ByteOffset, fmt.Errorf("not valid JSON: %w", syntax.Err)
	}
	before := text[:min(offset, int64(len(text)))]
	column := len(bytes.Runes(before[bytes.LastIndexByte(before, '\n')+1:])) + 1
	return nil, fmt.Errorf("line %d, column %d: %w", bytes.Count(before, []byte("\n"))+1, column, err)
}

func (p *jsonParser) read(parent *value) (*value, error) {
	token, err := p.in.ReadToken()
	if err != nil {
		return nil, err
	}
	if p.in.StackDepth() > maxDepth {
		return nil, errTooDeep
	}
	offset := p.in.InputOffset()
	if p.line > 0 {
		p.line, p.counted = p.line+int32(bytes.Count(p.text[p.counted:offset], []byte("\n"))), offset
	}
	v := &value{kind: token.Kind(), line: p.line, parent: parent}
	if err := p.count(); err != nil || v.kind != '{' && v.kind != '[' {
		v.text = token.String()
		return v, err
	}
	for kind := p.in.PeekKind(); kind != '}' && kind != ']'; kind = p.in.PeekKind() {
		name := ""
		if v.kind == '{' {
			if token, err = p.in.ReadToken(); err != nil {
				return nil, err
			}
			name = token.String()
		}
		child, err := p.read(v)
		if err != nil {
			return nil, err
		}
		v.add(name, child)
	}
	p.register(v)
	_, err = p.in.ReadToken()
	return v, err
}
