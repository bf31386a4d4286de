package main

import (
	"go/types"
	"strings"

	"golang.org/x/exp/apidiff"
)

// memberChanges compares the fields and methods of internal types that a release exports through an
// alias. apidiff takes such a type for another module's, and looks only at its name.
func memberChanges(released, current *apidiff.Module) (lines []string) {
	now := byPath(current)
	for _, pkg := range released.Packages {
		for _, name := range pkg.Scope().Names() {
			old, ok := types.Unalias(pkg.Scope().Lookup(name).Type()).(*types.Named)
			if !ok || isDefinedType(pkg, name) || !isType(pkg, name) || !isType(now[pkg.Path()], name) || !isInternal(old) {
				continue
			}
			prefix := strings.TrimPrefix(pkg.Path(), released.Path+"/") + "." + name + "."
			before, after := members(old), members(now[pkg.Path()].Scope().Lookup(name).Type())
			for member, was := range before {
				if is, kept := after[member]; !kept {
					lines = append(lines, "go: "+prefix+member+": removed")
				} else if is != was {
					lines = append(lines, "go: "+prefix+member+": changed from "+was+" to "+is)
				}
			}
			for member := range after {
				if _, known := before[member]; !known {
					lines = append(lines, "go-new: "+prefix+member)
				}
			}
		}
	}
	return lines
}

// isType reports whether pkg, which may be nil, exports a type of the name.
func isType(pkg *types.Package, name string) bool {
	if pkg == nil {
		return false
	}
	object, ok := pkg.Scope().Lookup(name).(*types.TypeName)
	return ok && object.Exported()
}

func isInternal(t *types.Named) bool {
	return t.Obj().Pkg() != nil && strings.Contains(t.Obj().Pkg().Path(), "/internal/")
}

// members returns the types of the exported fields and methods of t, by name.
func members(t types.Type) map[string]string {
	found := map[string]string{}
	eachMember(t, func(member types.Object) { found[member.Name()] = typeText(member.Type()) })
	return found
}

// eachMember calls fn with the exported fields of t and its exported methods, also promoted ones.
func eachMember(t types.Type, fn func(types.Object)) {
	if fields, ok := t.Underlying().(*types.Struct); ok {
		for field := range fields.Fields() {
			if field.Exported() {
				fn(field)
			}
		}
	}
	if !types.IsInterface(t) {
		t = types.NewPointer(t)
	}
	for method := range types.NewMethodSet(t).Methods() {
		if method.Obj().Exported() {
			fn(method.Obj())
		}
	}
}

// typeText writes a type without aliases, and without the names of packages and of parameters.
func typeText(t types.Type) string {
	return types.TypeString(plain(t), func(*types.Package) string { return "" })
}

// plain replaces the aliases in a type, and leaves out the names of parameters.
func plain(t types.Type) types.Type {
	unnamed := func(list *types.Tuple) *types.Tuple {
		var vars []*types.Var
		for v := range list.Variables() {
			vars = append(vars, types.NewParam(0, nil, "", plain(v.Type())))
		}
		return types.NewTuple(vars...)
	}
	switch t := types.Unalias(t).(type) {
	case *types.Pointer:
		return types.NewPointer(plain(t.Elem()))
	case *types.Slice:
		return types.NewSlice(plain(t.Elem()))
	case *types.Signature:
		return types.NewSignatureType(nil, nil, nil, unnamed(t.Params()), unnamed(t.Results()), t.Variadic())
	case *types.Named:
		var arguments []types.Type
		for argument := range t.TypeArgs().Types() {
			arguments = append(arguments, plain(argument))
		}
		if len(arguments) == 0 {
			return t
		}
		instance, _ := types.Instantiate(nil, t.Origin(), arguments, false) // only validation fails
		return instance
	default:
		return t
	}
}
