package resolve

import (
	"context"
	"errors"
	"reflect"
	"slices"

	"github.com/alecthomas/kong"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/internal/weburl"
)

// A Getter reads a path of the API into out.
type Getter func(ctx context.Context, path string, out any) error

// A Resolver resolves the tagged values of one command.
type Resolver struct {
	get, getAsOperator Getter
	refs               []*reference // in the order of kinds
}

// A reference is one tagged value.
type reference struct {
	kind   *kind
	typed  string
	field  reflect.Value
	inList bool // one of several values, of which the command tries each

	isResolved bool
	err        error
}

// New returns the resolver of a parsed command. get has the command's credentials, and getAsOperator
// the admin token without an account.
func New(command *kong.Node, get, getAsOperator Getter) *Resolver {
	r := &Resolver{get: get, getAsOperator: getAsOperator}
	values := slices.Clone(command.Positional)
	for _, f := range command.Flags {
		values = append(values, f.Value)
	}
	for _, k := range kinds() {
		for _, v := range values {
			if v.Tag.Get("names") == k.tag {
				r.add(k, v.Target, false)
			}
		}
	}
	return r
}

// OfCopy is New for a pointer to a copy of a command, whose values it resolves in place of the original's.
func OfCopy(command any, get, getAsOperator Getter) *Resolver {
	r, v := &Resolver{get: get, getAsOperator: getAsOperator}, reflect.ValueOf(command).Elem()
	for _, k := range kinds() {
		for _, f := range reflect.VisibleFields(v.Type()) {
			if f.Tag.Get("names") == k.tag {
				r.add(k, v.FieldByIndex(f.Index), false)
			}
		}
	}
	return r
}

func (r *Resolver) add(k *kind, field reflect.Value, inList bool) {
	if field.Kind() == reflect.Slice {
		for i := range field.Len() {
			r.add(k, field.Index(i), field.Len() > 1)
		}
	} else if field.String() != "" {
		r.refs = append(r.refs, &reference{kind: k, typed: field.String(), field: field, inList: inList})
	}
}

// Prepare resolves the values that the API cannot take. For one of several values it calls warn
// instead of failing, and leaves the value to the server.
func (r *Resolver) Prepare(ctx context.Context, warn func(error)) error {
	for _, ref := range r.refs {
		if ref.kind.isDirect(r, ref.typed) || weburl.ChangesPath(ref.typed) { // the client refuses the latter
			continue
		}
		if app := r.first(tagApplication); app != nil && ref.kind.isInApplication {
			if err := r.resolve(ctx, app); err != nil {
				return err
			}
		}
		if err := r.resolve(ctx, ref); ref.inList && err != nil {
			warn(err)
		} else if err != nil {
			return err
		}
	}
	return nil
}

// All returns the error of the first value that names no single object. It is for a command that
// has got a 404.
func (r *Resolver) All(ctx context.Context) error {
	for _, ref := range r.refs {
		if ref.kind.path != nil {
			if err := r.resolve(ctx, ref); err != nil {
				return err
			}
		}
	}
	return nil
}

// first returns the command's reference of a kind, or nil.
func (r *Resolver) first(tag string) *reference {
	if i := slices.IndexFunc(r.refs, func(ref *reference) bool { return ref.kind.tag == tag }); i >= 0 {
		return r.refs[i]
	}
	return nil
}

// resolve replaces a name by its id. Later calls repeat the result.
func (r *Resolver) resolve(ctx context.Context, ref *reference) error {
	if !ref.isResolved {
		var id string
		ref.isResolved = true
		if id, ref.err = r.find(ctx, ref.kind, ref.typed); ref.err == nil {
			ref.field.SetString(id)
		}
	}
	return ref.err
}

// find returns what the API takes for the object that text names. An id or uid precedes a name.
func (r *Resolver) find(ctx context.Context, k *kind, text string) (string, error) {
	isDirect := k.path != nil && k.isDirect(r, text)
	if isDirect {
		get := r.get
		if k.tag == tagAccount {
			get = r.getAsOperator
		}
		if err := get(ctx, k.path(r, text), nil); !errors.Is(err, client.ErrNotFound) {
			return text, err
		}
	}
	found, err := k.list(ctx, r, text)
	if err != nil {
		return "", err
	}
	matches := found.named(text)
	if len(matches) == 1 && !found.isPartial {
		return matches[0].id, nil
	}
	e := &Error{kind: k, text: text, found: found, got404: isDirect}
	if app := r.first(tagApplication); app != nil && k.isInApplication {
		e.application = app.typed
	}
	return "", e
}
