// Command typecheck type-checks the packages of the current module, with their tests and their
// dependencies, for GOOS and GOARCH. It compiles nothing, and so needs a fraction of a build's time.
// It exits with status 1 if it prints an error.
package main

import (
	"log"
	"os"

	"golang.org/x/tools/go/packages"
)

func main() {
	// With NeedSyntax and NeedDeps, the types come from the source instead of the compiler.
	mode := packages.NeedName | packages.NeedImports | packages.NeedDeps | packages.NeedSyntax | packages.NeedTypes | packages.NeedTypesSizes
	loaded, err := packages.Load(&packages.Config{Mode: mode, Tests: true}, "./...")
	if err != nil {
		log.Fatal(err)
	}
	if packages.PrintErrors(loaded) > 0 {
		os.Exit(1)
	}
}
