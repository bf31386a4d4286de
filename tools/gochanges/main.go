package main

import (
	"errors"
	"fmt"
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
	var versions [2]*apidiff.Module
	for i, dir := range os.Args[1:] {
		var err error
		if versions[i], err = load(dir); err != nil {
			fmt.Fprintln(os.Stderr, "gochanges:", err)
			os.Exit(1)
		}
	}
	for _, change := range compare(versions[0], versions[1]) {
		fmt.Println(change)
	}
}

// compare returns the incompatible changes from released to current. It modifies current.
func compare(released, current *apidiff.Module) []string {
	restoreNames(released, current)
	var changes []string
	for _, change := range moduleChanges(released, current).Changes {
		if !change.Compatible {
			message := strings.ReplaceAll(change.Message, released.Path+"/", "")
			changes = append(changes, strings.TrimPrefix(message, "./"))
		}
	}
	slices.Sort(changes)
	return changes
}

// moduleChanges runs apidiff and keeps its warnings off standard output, which holds the result.
func moduleChanges(released, current *apidiff.Module) apidiff.Report {
	defer func(out *os.File) { os.Stdout = out }(os.Stdout)
	os.Stdout = os.Stderr
	return apidiff.ModuleChanges(released, current)
}

// load returns the packages of the module in dir that other modules can import.
func load(dir string) (*apidiff.Module, error) {
	loaded, err := packages.Load(&packages.Config{
		Dir:  dir,
		Env:  append(os.Environ(), "GOWORK=off"),
		Mode: packages.NeedName | packages.NeedFiles | packages.NeedTypes | packages.NeedModule,
	}, "./...")
	if err != nil {
		return nil, fmt.Errorf("load %s: %w", dir, err)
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
		if p.Name != "main" && importable(strings.TrimPrefix(p.PkgPath, module.Path+"/")) {
			module.Packages = append(module.Packages, p.Types)
		}
	}
	if err != nil {
		return nil, fmt.Errorf("load %s: %w", dir, err)
	}
	return module, nil
}

// importable reports whether programs may rely on the package at a path in the module.
func importable(path string) bool {
	elements := strings.Split(path, "/")
	return !slices.Contains(elements, "internal") && elements[0] != "bench" && elements[0] != "test" && path != "api/apitest"
}
