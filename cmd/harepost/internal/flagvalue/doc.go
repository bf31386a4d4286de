// Package flagvalue interprets the flag values that several commands share: durations, times, sizes,
// headers, JSON, listen addresses, token files and CA files. [AcceptPasted] makes every flag accept
// values in the forms in which people type or paste them.
package flagvalue
