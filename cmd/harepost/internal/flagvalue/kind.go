package flagvalue

import (
	"reflect"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/harepost/harepost/cmd/harepost/internal/envvar"
)

// ruleOf returns the rule for a flag of serve, or of another command. Its name, type and placeholder
// decide, so a new flag needs no tag.
func ruleOf(f *kong.Flag, ofServer bool) envvar.Rule {
	r := envvar.Rule{Kind: kindOf(f, ofServer)}
	if f.Target.Kind() == reflect.Slice && f.Tag.Sep > 0 && r.Kind != envvar.Path {
		r.Separator = string(f.Tag.Sep)
	}
	return r
}

func kindOf(f *kong.Flag, ofServer bool) envvar.Kind {
	t := f.Target.Type()
	if t.Kind() == reflect.Pointer || t.Kind() == reflect.Slice {
		t = t.Elem()
	}
	shows := func(placeholders ...string) bool { return slices.Contains(placeholders, f.PlaceHolder) }
	switch {
	case f.Tag.Type == "path", shows("FILE", "DIR", "PATH", "DIR|URL"):
		return envvar.Path
	case t.Kind() != reflect.String, f.Enum != "":
		return envvar.Word
	case t == reflect.TypeFor[Secret]():
		return envvar.Token
	case isBearer(f), f.Name == "events-secret", f.Name == "secret": // their formats have no quotes
		return envvar.Word
	case shows("TOKEN"):
		return envvar.Token
	case shows("SECRET"):
		return envvar.Secret
	case isLink(f):
		return envvar.URL
	case ofServer:
		return envvar.Word
	case shows("TEXT", "JSON", "TEMPLATE", "NAME:TEMPLATE", "KEY", "@FILE"):
		return envvar.Text
	}
	return envvar.Name
}

func isLink(f *kong.Flag) bool { return strings.HasSuffix(f.Name, "url") || f.PlaceHolder == "URL" }

func isBearer(f *kong.Flag) bool { return strings.HasSuffix(f.Name, "api-key") || f.Name == "token" }
