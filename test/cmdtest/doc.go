// Package cmdtest provides fixtures for the tests of harepost's commands: certificates, files in
// various encodings, a scripted API, bounded waits, and a check for leaked goroutines.
package cmdtest
