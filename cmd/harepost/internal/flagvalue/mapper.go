package flagvalue

import (
	"fmt"
	"reflect"
	"strconv"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/harepost/harepost/internal/pasted"
)

// AcceptPasted makes kong read sizes, numbers, URLs and keys as people paste them, from arguments,
// variables and the config file alike. A flag's name and type decide, so a new flag needs no tag.
var AcceptPasted = kong.PostBuild(func(k *kong.Kong) error {
	return kong.Visit(k.Model, func(node kong.Visitable, next kong.Next) error {
		if f, ok := node.(*kong.Flag); ok {
			if clean := cleanerOf(f); clean != nil {
				f.Mapper = cleaningMapper{f.Mapper, clean}
			}
		}
		return next(nil)
	})
})

// cleanerOf returns nil for a flag whose value is taken as it is. That includes the admin token and
// the JWT secret, of which any character can be a part.
func cleanerOf(f *kong.Flag) func(string) (string, error) {
	switch {
	case f.Target.CanInt() && strings.Contains(f.Name, "bytes"):
		return plainSize
	case f.Target.Type() == reflect.TypeFor[[]int]() && f.PlaceHolder == "BYTES":
		return plainSizes
	case f.Target.CanInt(), f.Target.CanUint(), f.Target.CanFloat(), f.Enum != "":
		return func(text string) (string, error) { return pasted.Unquote(text), nil }
	case f.Target.Kind() != reflect.String:
		return nil
	case strings.HasSuffix(f.Name, "url"), f.PlaceHolder == "URL":
		return pasted.Link
	case strings.HasSuffix(f.Name, "api-key"), f.Name == "token":
		return func(text string) (string, error) { return pasted.Token(text), nil }
	}
	return nil
}

// plainSize converts a size with a unit to a number of bytes.
func plainSize(text string) (string, error) {
	if _, err := strconv.ParseInt(text, 0, 64); err == nil {
		return text, nil
	}
	n, err := pasted.Bytes(text)
	if err != nil {
		return "", fmt.Errorf("%q: %w", text, err)
	}
	return strconv.FormatFloat(n, 'f', 0, 64), nil
}

func plainSizes(text string) (_ string, err error) {
	sizes := strings.Split(text, ",")
	for i := 0; i < len(sizes) && err == nil; i++ {
		if sizes[i] != "" {
			sizes[i], err = plainSize(sizes[i])
		}
	}
	return strings.Join(sizes, ","), err
}

// A cleaningMapper rewrites a value before the flag's own mapper reads it.
type cleaningMapper struct {
	kong.Mapper
	clean func(string) (string, error)
}

// Decode implements kong.Mapper.
func (m cleaningMapper) Decode(ctx *kong.DecodeContext, target reflect.Value) error {
	token := ctx.Scan.Peek()
	if text, ok := token.Value.(string); ok && token.IsValue() {
		clean, err := m.clean(text)
		if err != nil {
			return err
		}
		ctx.Scan.Pop()
		ctx.Scan.PushTyped(clean, kong.FlagValueToken)
	}
	return m.Mapper.Decode(ctx, target)
}
