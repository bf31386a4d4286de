// Package terminal handles the input and output of commands: standard streams, signals, colours,
// tables and the formatting of values.
//
// Every command receives a [Shell] instead of using os.Stdin and os.Stdout. Text from the network
// must not control the terminal: [Painter], [Table] and [PrintJSON] escape it, and other output
// must use [Printable].
package terminal
