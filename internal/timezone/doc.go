// Package timezone supplies the rules of time zones. All other code gets its zones here, and never
// from time.LoadLocation, which prefers the machine's files however old they are.
//
// The program contains one release of the IANA time zone database, which is in the public domain. `make
// zones` updates that copy. [Current] chooses the machine's files instead if they state a later
// release. Current makes this choice once and reads the files completely, so an update of the machine's
// files has no effect until the next start.
//
// The package has no goroutines, and is safe for concurrent use.
package timezone
