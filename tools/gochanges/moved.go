package main

import (
	"go/types"
	"reflect"

	"golang.org/x/exp/apidiff"
)

// restoreNames gives each moved or renamed type its released package and name, if that name is now
// an alias of it. apidiff matches types across packages by name, so it would otherwise report the
// type, and every function that uses it, as changed.
func restoreNames(released, current *apidiff.Module) {
	before := byPath(released)
	for _, pkg := range current.Packages {
		old := before[pkg.Path()]
		if old == nil {
			continue
		}
		for _, name := range old.Scope().Names() {
			alias, _ := pkg.Scope().Lookup(name).(*types.TypeName)
			if was, _ := types.Unalias(old.Scope().Lookup(name).Type()).(*types.Named); isType(old, name) && isType(pkg, name) && was != nil && isInternal(was) {
				// Programs know an internal type only by its alias, and memberChanges compares that.
				if now, ok := types.Unalias(alias.Type()).(*types.Named); ok {
					rename(now.Obj(), was.Obj().Pkg(), was.Obj().Name())
				}
				continue
			}
			if !isDefinedType(old, name) || alias == nil || !alias.IsAlias() {
				continue
			}
			target, _ := types.Unalias(alias.Type()).(*types.Named)
			if target == nil || target.Obj().Pkg() == nil || isDefinedType(before[target.Obj().Pkg().Path()], target.Obj().Name()) {
				continue // another released type, which keeps its name
			}
			rename(target.Obj(), pkg, name)
		}
	}
}

func byPath(m *apidiff.Module) map[string]*types.Package {
	packages := map[string]*types.Package{}
	for _, p := range m.Packages {
		packages[p.Path()] = p
	}
	return packages
}

// isDefinedType reports whether pkg, which may be nil, declares the name as a type
// and not as an alias.
func isDefinedType(pkg *types.Package, name string) bool {
	if pkg == nil {
		return false
	}
	object, _ := pkg.Scope().Lookup(name).(*types.TypeName)
	return object != nil && !object.IsAlias()
}

// rename changes an object's package and name in place. go/types has no API for this, and the
// alternative is to copy every type that refers to the object.
func rename(object *types.TypeName, pkg *types.Package, name string) {
	fields := reflect.ValueOf(object).Elem().FieldByName("object")
	*(**types.Package)(fields.FieldByName("pkg").Addr().UnsafePointer()) = pkg
	*(*string)(fields.FieldByName("name").Addr().UnsafePointer()) = name
}
