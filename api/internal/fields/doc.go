// Package fields reads the fields of a request's JSON body, for every dialect.
//
// A handler asks an [Object] for each [Field] by its name, reads its value, and then checks for an
// error once. The readers return the zero value for bad input, and report it to the [Dialect], which
// words the error.
//
// Sends do not come through here. Package sendreq reads them in one pass without allocating, and
// likewise the bodies that consist of a send's fields, so that those have one set of rules.
package fields
