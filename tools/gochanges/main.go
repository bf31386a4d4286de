package main

import (
	"errors"
	"fmt"
	"go/token"
	"os"
	"slices"
	"strings"

	"golang.org/x/exp/apidiff"
	"golang.org/x/tools/go/packages"
)

func main() {
	if len(os.Args) != 3 {
		fmt.Fprintln(os.Stderr, "usage: gochanges OLD NEW")
		os.Exit(2)
	}
	lines, err := check(os.Args[1], os.Args[2])
	if err != nil {
		fmt.Fprintln(os.Stderr, "gochanges:", err)
		os.Exit(1)
	}
	for _, line := range lines {
		fmt.Println(line)
	}
}

// check returns the sorted lines of the output for the module in two directories.
func check(releasedDir, currentDir string) (lines []string, err error) {
	released, err := loadDeclarations(releasedDir)
	if err != nil {
		return nil, err
	}
	current, loaded, err := load(currentDir)
	if err != nil {
		return nil, err
	}
	for _, name := range unnameable(current) {
		lines = append(lines, "go-unnameable: "+name)
	}
	for _, use := range deprecatedUses(loaded) {
		lines = append(lines, "go-deprecated: "+use)
	}
	lines = append(lines, newNames(released, current)...)
	restoreNames(released, current) // it modifies the types, which only the comparisons need
	lines = append(lines, memberChanges(released, current)...)
	for _, change := range moduleChanges(released, current).Changes {
		message := strings.TrimPrefix(strings.ReplaceAll(change.Message, released.Path+"/", ""), "./")
		if !change.Compatible {
			lines = append(lines, "go: "+message)
		} else if name, added := strings.CutSuffix(message, ": added"); added && (strings.HasPrefix(name, "package ") || strings.Count(name, ".") > 1) {
			lines = append(lines, "go-new: "+strings.TrimPrefix(name, "package "))
		}
	}
	slices.Sort(lines)
	return lines, nil
}

// newNames returns the names that released packages have gained, without fields and methods. apidiff
// would report a renamed type under the name that restoreNames gives it.
func newNames(released, current *apidiff.Module) (lines []string) {
	before := byPath(released)
	for _, pkg := range current.Packages {
		old := before[pkg.Path()]
		for _, name := range pkg.Scope().Names() {
			if old != nil && token.IsExported(name) && old.Scope().Lookup(name) == nil {
				lines = append(lines, "go-new: "+strings.TrimPrefix(pkg.Path(), current.Path+"/")+"."+name)
			}
		}
	}
	return lines
}

// moduleChanges runs apidiff and keeps its warnings off standard output, which holds the result.
func moduleChanges(released, current *apidiff.Module) apidiff.Report {
	defer func(out *os.File) { os.Stdout = out }(os.Stdout)
	os.Stdout = os.Stderr
	return apidiff.ModuleChanges(released, current)
}

// load returns the packages of the module in dir that other modules can import, and all of them.
func load(dir string) (*apidiff.Module, []*packages.Package, error) {
	loaded, err := packages.Load(&packages.Config{
		Dir:  dir,
		Env:  append(os.Environ(), "GOWORK=off", "CGO_ENABLED=0"),
		Mode: packages.NeedName | packages.NeedFiles | packages.NeedTypes | packages.NeedModule | packages.NeedSyntax | packages.NeedTypesInfo,
	}, "./...")
	if err != nil {
		return nil, nil, fmt.Errorf("load %s: %w", dir, err)
	}
	module := &apidiff.Module{}
	for _, p := range loaded {
		for _, e := range p.Errors {
			err = errors.Join(err, e)
		}
		if err != nil || len(p.GoFiles) == 0 { // nothing but tests
			continue
		}
		module.Path = p.Module.Path
		if importable(p) {
			module.Packages = append(module.Packages, p.Types)
		}
	}
	if err != nil {
		return nil, nil, fmt.Errorf("load %s: %w", dir, err)
	}
	return module, loaded, nil
}

// importable reports whether programs may rely on a package of the module.
func importable(p *packages.Package) bool {
	path := strings.TrimPrefix(p.PkgPath, p.Module.Path+"/")
	elements := strings.Split(path, "/")
	return p.Name != "main" && !slices.Contains(elements, "internal") && elements[0] != "bench" && elements[0] != "test" && path != "api/apitest"
}
