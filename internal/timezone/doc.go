// Package timezone supplies the rules of time zones. All other code gets its zones here, and never
// from time.LoadLocation, which prefers the machine's files however old they are.
//
// The program contains one release of the IANA time zone database, which is in the public domain.
// `make zones` renews it. [Current] chooses the machine's files instead if they state a later
// release. It does so once and reads them whole, so an update of the machine changes nothing until
// the next start.
//
// The package has no goroutines, and is safe for concurrent use.
package timezone
