// Command gochanges lists what has changed in the exported names of a Go module so
// that programs written against it may not compile.
//
// Usage: gochanges OLD NEW, the directories of the module in two versions. It prints
// one change a line, as golang.org/x/exp/apidiff words it, and nothing when all is
// compatible. Packages that other modules cannot import are left out, and so are
// bench, test, the packages below them, and api/apitest: they are the project's own tools.
//
// Types are matched by import path and name, also across packages. A type that has
// moved to another package, or has got another name, is compatible if its old name
// is an alias of it.
//
// Each version is loaded with the dependencies that its go.mod names. So an upgrade
// that changes a dependency's type is listed where exported names show that type.
package main
