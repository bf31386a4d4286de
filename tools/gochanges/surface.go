package main

import (
	"go/types"
	"maps"
	"slices"
	"strings"

	"golang.org/x/exp/apidiff"
)

// A surface walks the types that the exported names of a module show to other modules.
type surface struct {
	module   string
	nameable map[*types.TypeName]bool // declared or aliased by an importable package
	seen     map[*types.Named]bool
	hidden   map[string]bool
}

// unnameable returns the types that other modules get or must pass, but cannot name.
func unnameable(m *apidiff.Module) []string {
	s := surface{m.Path, map[*types.TypeName]bool{}, map[*types.Named]bool{}, map[string]bool{}}
	var exported []types.Object
	for _, pkg := range m.Packages {
		for _, name := range pkg.Scope().Names() {
			object := pkg.Scope().Lookup(name)
			if !object.Exported() {
				continue
			}
			exported = append(exported, object)
			if named, ok := types.Unalias(object.Type()).(*types.Named); ok && isType(pkg, name) {
				s.nameable[named.Obj()] = true
			}
		}
	}
	for _, object := range exported {
		s.walk(object.Type())
	}
	return slices.Sorted(maps.Keys(s.hidden))
}

func (s *surface) walk(t types.Type) {
	switch t := types.Unalias(t).(type) {
	case *types.Named:
		for argument := range t.TypeArgs().Types() {
			s.walk(argument)
		}
		if t.Obj().Pkg() == nil || s.seen[t.Origin()] {
			return
		}
		s.seen[t.Origin()] = true
		path, ours := strings.CutPrefix(t.Obj().Pkg().Path(), s.module+"/")
		if !ours {
			return
		}
		if !s.nameable[t.Obj()] {
			s.hidden[path+"."+t.Obj().Name()] = true
		}
		s.walk(t.Underlying())
		eachMember(t, s.walkMember)
	case *types.Struct, *types.Interface:
		eachMember(t, s.walkMember)
	case *types.Signature:
		if isPrivate(t) {
			return
		}
		for _, v := range slices.AppendSeq(slices.Collect(t.Params().Variables()), t.Results().Variables()) {
			s.walk(v.Type())
		}
	case *types.Map:
		s.walk(t.Key())
		s.walk(t.Elem())
	case interface{ Elem() types.Type }:
		s.walk(t.Elem())
	}
}

// isPrivate reports whether a function takes the key of internal/private, which no other module can make.
func isPrivate(f *types.Signature) bool {
	return f.Params().Len() > 0 && strings.HasSuffix(f.Params().At(0).Type().String(), "/internal/private.Key")
}

func (s *surface) walkMember(member types.Object) { s.walk(member.Type()) }
