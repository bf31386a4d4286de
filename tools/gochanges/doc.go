// Command gochanges checks the exported names of a Go module against an earlier version.
//
// Usage: gochanges OLD NEW, the directories of the module in two versions. It prints one finding a
// line, after the name of its list:
//
//	go:             a change with which programs may not compile, as golang.org/x/exp/apidiff words it
//	go-new:         an exported package, name, field or method that OLD lacks
//	go-unnameable:  a type that exported names show, but that no importable package declares or aliases
//	go-deprecated:  a use of a name from a file deprecated.go, outside such files and tests
//
// Packages that other modules cannot import export nothing. Neither do bench, test, the packages
// below them, and api/apitest: they are the project's own tools.
//
// Types are matched by import path and name, also across packages. A type that has
// moved to another package, or has got another name, is compatible if its old name
// is an alias of it. Fields and methods of an internal type are compared under its alias,
// which may become a type of its own. A function that takes a private.Key may show any type.
//
// Each version is loaded with the dependencies that its go.mod names. So an upgrade
// that changes a dependency's type is listed where exported names show that type. OLD is not compiled:
// only its declarations are type-checked.
package main
