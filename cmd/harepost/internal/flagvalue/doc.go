// Package flagvalue interprets the flag values that several commands share: durations, times,
// listen addresses, token files and CA files.
package flagvalue
