// Command gochanges checks the exported names of a Go module against an earlier version.
//
// Usage: gochanges OLD NEW, where OLD and NEW are the directories of two versions of the module. It
// prints one finding per line, and each line begins with the finding's category:
//
//	go:             a change that may break compilation, in the words of golang.org/x/exp/apidiff
//	go-new:         an exported package, name, field or method that OLD lacks
//	go-unnameable:  a type in the exported API that no importable package declares or aliases
//	go-deprecated:  a use of a name from a file deprecated.go, outside such files and tests
//
// Packages that other modules cannot import are treated as exporting nothing. The same applies to
// bench, test, the packages below them, and api/apitest, because they are the project's own tools.
//
// Types are matched by import path and name, also across packages. A type that was moved to another
// package or renamed is compatible if its old name is an alias of the new type. The fields and methods
// of an internal type are compared under the name of its exported alias, and a later version may
// replace that alias with a separate type. A function that takes a private.Key may have any type in its
// signature.
//
// Each version is loaded with the dependencies that its go.mod names. So if an upgrade changes a
// dependency's type, the change is listed wherever the exported API uses that type. OLD is not
// compiled: only its declarations are type-checked.
package main
