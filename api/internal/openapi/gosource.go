package openapi

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"path"
	"reflect"
	"slices"
	"strconv"
	"strings"
)

const modulePrefix = "github.com/harepost/harepost/"

// A goSource finds types in the module's source. Reflection would lack their comments.
type goSource struct {
	module   fs.FS
	dirs     *object                      // by the names that x-go uses for packages
	packages map[string]map[string]*named // by directory and name
}

// A goType is a type as a file spells it.
type goType struct {
	expr ast.Expr
	file *ast.File
	dir  string
}

// A named is a declared type.
type named struct {
	goType
	isAlias  bool
	marshals bool // a method writes its JSON
}

// A field is a member of the JSON object that a struct becomes.
type field struct {
	goType
	name, comment string
	keywords      string // the tag schema
	omitted       bool   // it can be absent
}

func newGoSource(module fs.FS, dirs *object) *goSource {
	return &goSource{module, dirs, map[string]map[string]*named{}}
}

// at returns a part of t, such as the element of a slice.
func (t goType) at(expr ast.Expr) goType { return goType{expr, t.file, t.dir} }

func (t goType) String() string { return types.ExprString(t.expr) }

// find returns the type for a name of x-go: "native.queueJSON", or for the anonymous type of a
// field "view.Attempt.Timing".
func (s *goSource) find(name string) (goType, error) {
	parts := strings.Split(name, ".")
	dir, ok := s.dirs.values[parts[0]].(string)
	if !ok || len(parts) < 2 {
		return goType{}, fmt.Errorf("%s is not in a package of x-packages", name)
	}
	n, err := s.lookup(dir, parts[1])
	if err != nil {
		return goType{}, err
	}
	if len(parts) == 2 {
		return n.goType, nil
	}
	if st, ok := n.expr.(*ast.StructType); ok {
		for _, f := range st.Fields.List {
			if len(f.Names) == 1 && f.Names[0].Name == parts[2] {
				return n.at(f.Type), nil
			}
		}
	}
	return goType{}, fmt.Errorf("there is no field %s", name)
}

// resolve returns the declaration of a type that is a name.
func (s *goSource) resolve(t goType) (*named, error) {
	switch e := t.expr.(type) {
	case *ast.Ident:
		if types.Universe.Lookup(e.Name) == nil {
			return s.lookup(t.dir, e.Name)
		}
	case *ast.SelectorExpr:
		for _, spec := range t.file.Imports {
			dir, ours := strings.CutPrefix(strings.Trim(spec.Path.Value, `"`), modulePrefix)
			name := path.Base(dir)
			if spec.Name != nil {
				name = spec.Name.Name
			}
			if ours && name == types.ExprString(e.X) {
				return s.lookup(dir, e.Sel.Name)
			}
		}
	}
	return nil, fmt.Errorf("the JSON of %s is not known: give its schema a type or a $ref", t)
}

// lookup returns a package's type. It follows aliases.
func (s *goSource) lookup(dir, name string) (*named, error) {
	if s.packages[dir] == nil {
		declared, err := s.parse(dir)
		if err != nil {
			return nil, err
		}
		s.packages[dir] = declared
	}
	switch n := s.packages[dir][name]; {
	case n == nil:
		return nil, fmt.Errorf("%s declares no type %s", dir, name)
	case n.isAlias:
		return s.resolve(n.goType)
	default:
		return n, nil
	}
}

// parse returns the types that a package declares.
func (s *goSource) parse(dir string) (map[string]*named, error) {
	entries, err := fs.ReadDir(s.module, dir)
	if err != nil {
		return nil, err
	}
	declared, marshalers := map[string]*named{}, map[string]bool{}
	for _, entry := range entries {
		name := path.Join(dir, entry.Name())
		if !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go") {
			continue
		}
		text, err := fs.ReadFile(s.module, name)
		if err != nil {
			return nil, err
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, text, parser.ParseComments|parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		ast.Inspect(file, func(node ast.Node) bool {
			switch n := node.(type) {
			case *ast.TypeSpec:
				declared[n.Name.Name] = &named{goType: goType{n.Type, file, dir}, isAlias: n.Assign.IsValid()}
			case *ast.FuncDecl:
				if n.Recv != nil && (strings.HasPrefix(n.Name.Name, "MarshalJSON") || n.Name.Name == "MarshalText") {
					marshalers[strings.TrimPrefix(types.ExprString(n.Recv.List[0].Type), "*")] = true
				}
				return false
			}
			return true
		})
	}
	for name, n := range declared {
		n.marshals = marshalers[name]
	}
	return declared, nil
}

// fields returns the fields of a struct, with those that it embeds. If omitted is true, all can be absent.
func (s *goSource) fields(t goType, omitted bool) ([]field, error) {
	if pointer, ok := t.expr.(*ast.StarExpr); ok {
		return s.fields(t.at(pointer.X), true)
	}
	st, ok := t.expr.(*ast.StructType)
	if !ok {
		n, err := s.resolve(t)
		if err != nil {
			return nil, err
		}
		return s.fields(n.goType, omitted)
	}
	var all []field
	for _, f := range st.Fields.List {
		var tag string
		if f.Tag != nil {
			tag, _ = strconv.Unquote(f.Tag.Value) // the parser has checked it
		}
		options := strings.Split(reflect.StructTag(tag).Get("json"), ",")
		switch name := options[0]; {
		case name == "-" || len(f.Names) > 0 && !f.Names[0].IsExported():
		case name == "" && len(f.Names) == 0:
			embedded, err := s.fields(t.at(f.Type), omitted)
			if err != nil {
				return nil, err
			}
			all = append(all, embedded...)
		case name == "":
			return nil, fmt.Errorf("the field %s has no name in its json tag", f.Names[0])
		default:
			isOmitted := slices.Contains(options[1:], "omitzero") || slices.Contains(options[1:], "omitempty")
			if len(options) > 2 || len(options) == 2 && !isOmitted {
				return nil, fmt.Errorf("the json tag of %q has an option other than omitzero or omitempty", name)
			}
			value := f.Type
			if pointer, ok := value.(*ast.StarExpr); ok && isOmitted {
				value = pointer.X // nil is absent, not null
			}
			all = append(all, field{
				goType: t.at(value), name: name, omitted: omitted || isOmitted, keywords: reflect.StructTag(tag).Get("schema"),
				comment: strings.Join(strings.Fields(cmp.Or(f.Doc.Text(), f.Comment.Text())), " "),
			})
		}
	}
	return all, nil
}
