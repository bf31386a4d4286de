package main

import (
	"fmt"
	"go/token"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/tools/go/packages"
)

// deprecatedUses returns the uses of names from the module's files deprecated.go in its other files.
// staticcheck does not report those within one package. Tests are not loaded.
func deprecatedUses(loaded []*packages.Package) (uses []string) {
	for _, p := range loaded {
		isDeprecated := func(pos token.Pos) bool { return filepath.Base(p.Fset.Position(pos).Filename) == "deprecated.go" }
		for name, object := range p.TypesInfo.Uses {
			if isDeprecated(object.Pos()) && !isDeprecated(name.Pos()) && strings.HasPrefix(object.Pkg().Path(), p.Module.Path) {
				file := strings.TrimPrefix(p.Fset.Position(name.Pos()).Filename, p.Module.Dir+string(filepath.Separator))
				uses = append(uses, fmt.Sprintf("%s.%s in %s", object.Pkg().Name(), object.Name(), filepath.ToSlash(file)))
			}
		}
	}
	slices.Sort(uses)
	return slices.Compact(uses)
}
