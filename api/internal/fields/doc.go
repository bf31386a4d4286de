// Package fields reads the fields of a request's JSON body, for every dialect.
//
// A handler gets each [Field] from an [Object] by name and reads the field's value. It checks for an
// error once, after the last field. For bad input, the methods that read a value return the zero value
// and report the problem to the [Dialect], which writes the error in the format of its API.
//
// An Object notes which names the handler has asked for. [Object.Unknown] returns the other members,
// which a dialect refuses before anything is stored, and [Field.Advice] names the nearest known ones.
//
// This package does not read sends. Package sendreq reads them in one pass without allocating. Package
// sendreq also reads the other request bodies that consist of a send's fields, so that these fields
// have one set of rules.
package fields
