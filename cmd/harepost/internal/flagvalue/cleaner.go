package flagvalue

import (
	"errors"
	"fmt"
	"reflect"
	"regexp"
	"strconv"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/harepost/harepost/internal/pasted"
)

// cleanerOf returns the function that reads a size or number as people write it, or trims a URL or key, from
// arguments, variables and the config file alike. For other flags it returns nil.
func cleanerOf(f *kong.Flag) func(string) (string, error) {
	switch {
	case f.Target.CanInt() && strings.Contains(f.Name, "bytes"):
		return PlainSize
	case f.Target.Type() == reflect.TypeFor[[]int]() && f.PlaceHolder == "BYTES":
		return plainSizes
	case f.Target.CanInt(), f.Target.CanUint(), f.Target.CanFloat(), f.Enum != "":
		return func(text string) (string, error) { return pasted.Unquote(text), nil }
	case f.Target.Kind() == reflect.String && (isLink(f) || isBearer(f)):
		return func(text string) (string, error) { return pasted.Trim(text), nil }
	}
	return nil
}

// checkBare refuses a URL in brackets or quotes, and a key with "Bearer" before it.
func checkBare(f *kong.Flag, text string) error {
	switch flaw := pasted.TokenFlaw(text); {
	case f.Target.Kind() != reflect.String:
	case isBearer(f) && flaw != "":
		return errors.New(flaw)
	case isLink(f) && inBrackets.MatchString(text), isLink(f) && pasted.Unquote(text) != text:
		return fmt.Errorf("it has %s: give the URL alone", pasted.At(text, 0))
	}
	return nil
}

// inBrackets matches a link of Slack or Markdown, but no IPv6 address.
var inBrackets = regexp.MustCompile(`^<|^\[.*\]\(`)

// PlainSize converts a size with a unit to a number of bytes.
func PlainSize(text string) (string, error) {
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
			sizes[i], err = PlainSize(sizes[i])
		}
	}
	return strings.Join(sizes, ","), err
}
