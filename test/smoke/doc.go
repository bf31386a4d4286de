// Package smoke runs the harepost program through its main paths. It has no other code.
//
// These are the only tests of `make test` that start servers as processes. They show within
// seconds that the program is wired together, so there are few of them. Details and variations
// belong in the tests of a package, or in test/e2e.
package smoke
