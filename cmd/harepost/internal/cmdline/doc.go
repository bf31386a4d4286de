// Package cmdline parses a command line with kong and runs the selected command.
//
// It knows no command: [Run] takes the grammar. The program passes all of its commands, and the
// tests of a command's package pass their own. Every flag also gets a HAREPOST_ variable, and serve
// refuses a HAREPOST_ variable that no flag has.
package cmdline
