package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"runtime"

	"golang.org/x/exp/apidiff"
	"golang.org/x/tools/go/packages"
)

// loadDeclarations returns the packages of the module in dir that other modules can import. It reads
// their source without the bodies of functions, since compiling a release's dependencies takes minutes.
func loadDeclarations(dir string) (*apidiff.Module, error) {
	listed, err := packages.Load(&packages.Config{
		Dir:  dir,
		Env:  append(os.Environ(), "GOWORK=off", "CGO_ENABLED=0"),
		Mode: packages.NeedName | packages.NeedFiles | packages.NeedImports | packages.NeedDeps | packages.NeedModule,
	}, "./...")
	if err != nil {
		return nil, fmt.Errorf("load %s: %w", dir, err)
	}
	module, files := &apidiff.Module{}, token.NewFileSet()
	for _, p := range listed {
		if len(p.GoFiles) == 0 { // nothing but tests
			continue
		}
		module.Path = p.Module.Path
		if !importable(p) {
			continue
		}
		pkg, err := checkDeclarations(files, p)
		if err != nil {
			return nil, fmt.Errorf("load %s: %w", dir, err)
		}
		module.Packages = append(module.Packages, pkg)
	}
	return module, nil
}

// checkDeclarations type-checks a package and its imports once, and keeps the result in p.Types.
func checkDeclarations(files *token.FileSet, p *packages.Package) (*types.Package, error) {
	switch {
	case p.PkgPath == "unsafe":
		return types.Unsafe, nil
	case p.Types != nil:
		return p.Types, nil
	case len(p.Errors) > 0:
		return nil, p.Errors[0]
	}
	var syntax []*ast.File
	for _, name := range p.GoFiles {
		file, err := parser.ParseFile(files, name, nil, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		syntax = append(syntax, file)
	}
	config := types.Config{
		IgnoreFuncBodies: true,
		Sizes:            types.SizesFor("gc", runtime.GOARCH),
		Importer:         importer(func(path string) (*types.Package, error) { return checkDeclarations(files, p.Imports[path]) }),
	}
	pkg, err := config.Check(p.PkgPath, files, syntax, nil)
	if err != nil {
		return nil, err
	}
	p.Types = pkg
	return pkg, nil
}

// An importer returns the package of an import path.
type importer func(path string) (*types.Package, error)

func (f importer) Import(path string) (*types.Package, error) { return f(path) }
