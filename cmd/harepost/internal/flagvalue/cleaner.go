package flagvalue

import (
	"fmt"
	"reflect"
	"strconv"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/harepost/harepost/internal/pasted"
)

// cleanerOf returns the function that reads a size, number, URL or key as people paste it, from
// arguments, variables and the config file alike. For other flags it returns nil.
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
	case isLink(f):
		return pasted.Link
	case isBearer(f):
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
