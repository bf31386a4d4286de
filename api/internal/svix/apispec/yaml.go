package apispec

import (
	"bytes"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v4"
	"go.yaml.in/yaml/v4/plugin/loaderlimits"
)

// versionDirective matches up to the last digit of the directive for YAML 1.2, which the library refuses.
var versionDirective = regexp.MustCompile(`^(?:\s|#.*\n)*%YAML +1\.2`)

// longTagDirective matches a prefix that the library would copy for each of its uses.
var longTagDirective = regexp.MustCompile(`%TAG\s+!\S*\s+\S{65}`)

// parseYAML lets the library build only its nodes, which expands no alias.
func (d *document) parseYAML(text []byte) (*value, error) {
	meter := flowMeter{spareNodes: maxYAMLNodes - estimateNodes(text)}
	if meter.isExceeded() {
		return nil, errTooMuchYAML
	}
	if bytes.Contains(text, []byte("%TAG")) && longTagDirective.Match(text) {
		return nil, errors.New("a %TAG directive has a prefix of over 64 characters: remove it")
	}
	if end := len(versionDirective.Find(text)); end > 0 {
		text = slices.Concat(text[:end-1], []byte("1"), text[end:])
	}
	meter.text = bytes.NewReader(text)
	loader, err := yaml.NewLoader(&meter, yaml.WithPlugin(loaderlimits.New(loaderlimits.DepthFunc(meter.checkDepth))))
	if err != nil {
		return nil, err
	}
	var first, second yaml.Node
	if err = loader.Load(&first); err == nil {
		err = loader.Load(&second)
	}
	if meter.isExceeded() {
		return nil, errTooMuchYAML
	}
	if syntax, ok := errors.AsType[*yaml.LoadError](err); ok {
		line := syntax.Mark.Line
		if line == 0 { // an invalid character has only an offset
			line = bytes.Count(text[:min(syntax.Mark.Index, len(text))], []byte("\n")) + 1
		}
		return nil, fmt.Errorf("line %d: not valid YAML: %s", line, clip(strings.TrimSpace(syntax.Message+" "+syntax.ContextMsg)))
	}
	switch {
	case err != nil && err != io.EOF:
		return nil, fmt.Errorf("not valid YAML: %s", clip(err.Error()))
	case len(first.Content) == 0:
		return nil, errors.New("the document is empty")
	case len(second.Content) > 0 && second.Content[0].ShortTag() != "!!null":
		return nil, fmt.Errorf("line %d: a second document begins: import each by itself", second.Line)
	}
	c := yamlConverter{d, make(map[*yaml.Node]*value)}
	return c.convert(first.Content[0], nil)
}

// A yamlConverter builds values from nodes.
type yamlConverter struct {
	*document
	anchored map[*yaml.Node]*value // once it is finished
}

func (c *yamlConverter) convert(n *yaml.Node, parent *value) (v *value, err error) {
	if err := c.count(); err != nil {
		return nil, err
	}
	v = &value{line: int32(n.Line), parent: parent}
	switch n.Kind {
	case yaml.AliasNode:
		if v = c.anchored[n.Alias]; v == nil {
			return nil, fmt.Errorf("line %d: the alias *%s stands inside its own anchor: use $ref for recursion", n.Line, clip(n.Value))
		}
	case yaml.MappingNode:
		v.kind = '{'
		err = c.fillObject(v, n)
		c.register(v)
	case yaml.SequenceNode:
		v.kind = '['
		for _, item := range n.Content {
			child, err := c.convert(item, v)
			if err != nil {
				return nil, err
			}
			v.add("", child)
		}
	default:
		v.kind, v.text = scalarOf(n)
	}
	if n.Anchor != "" {
		c.anchored[n] = v
	}
	return v, err
}

func (c *yamlConverter) fillObject(v *value, n *yaml.Node) error {
	var merged []member
	for i := 0; i+1 < len(n.Content); i += 2 {
		key := n.Content[i]
		if key.Kind == yaml.AliasNode {
			key = key.Alias
		} else if key.Anchor != "" {
			c.anchored[key] = &value{kind: '"', text: key.Value, line: int32(key.Line), parent: v}
		}
		child, err := c.convert(n.Content[i+1], v)
		switch {
		case err != nil:
			return err
		case key.Kind != yaml.ScalarNode || len(key.Value) > maxKeyBytes:
			return fmt.Errorf("line %d: a key must be a text of at most %d bytes", key.Line, maxKeyBytes)
		case key.ShortTag() == "!!merge" && child.is('['):
			merged = append(merged, child.members...)
		case key.ShortTag() == "!!merge":
			merged = append(merged, member{value: child})
		case v.get(key.Value) != nil:
			return fmt.Errorf("line %d: the key %q is repeated", key.Line, clip(key.Value))
		default:
			v.add(key.Value, child)
		}
		if c.values+len(merged) > maxValues {
			return errTooManyValues
		}
	}
	c.values += len(merged)
	for _, source := range merged {
		if !source.value.is('{') {
			return fmt.Errorf("line %d: << must merge a mapping or a list of mappings", n.Line)
		}
		for _, m := range source.value.members {
			if err := c.count(); err != nil {
				return err
			}
			if v.get(m.name) == nil {
				v.add(m.name, m.value)
			}
		}
	}
	return nil
}

// maxKeyBytes bounds the work for a key, which aliases can repeat without adding to the text.
const maxKeyBytes = 4096

// yamlNumber matches the decimal numbers of YAML 1.2. Its groups are the parts that JSON keeps.
var yamlNumber = regexp.MustCompile(`^(?:\+|(-))?(?:0*([0-9]+)(?:(\.[0-9]+)|\.)?|(\.[0-9]+))([eE][-+]?[0-9]+)?$`)

// scalarOf reads a scalar by YAML 1.2, which OpenAPI prescribes. The library also follows 1.1, and
// would turn a date into a time and 0123 into 83.
func scalarOf(n *yaml.Node) (jsontext.Kind, string) {
	if tag := n.ShortTag(); tag == "!!null" {
		return 'n', "null"
	} else if tag == "!!bool" && (strings.EqualFold(n.Value, "true") || strings.EqualFold(n.Value, "false")) {
		text := strings.ToLower(n.Value)
		return jsontext.Kind(text[0]), text
	} else if tag != "!!int" && tag != "!!float" {
		return '"', n.Value
	}
	if m := yamlNumber.FindStringSubmatch(n.Value); m != nil && m[2] == "" {
		return '0', m[1] + "0" + m[4] + m[5]
	} else if m != nil {
		return '0', m[1] + m[2] + m[3] + m[5]
	}
	if i, err := strconv.ParseUint(n.Value, 0, 64); err == nil && !strings.Contains(n.Value, "_") {
		return '0', strconv.FormatUint(i, 10)
	}
	return '"', n.Value
}
