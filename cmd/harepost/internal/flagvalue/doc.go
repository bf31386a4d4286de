// Package flagvalue interprets the flag values that several commands share: durations, times, sizes,
// headers, JSON, listen addresses, token files and CA files. [AcceptPasted] reads every flag as people
// write it.
package flagvalue
