// Package record declares the kinds of objects that accounts store, and their indexes. Their keys
// and values are part of the log and state formats. The package has no I/O and no goroutines.
//
// An object is one record: a small keyed value that command.Records writes and the applier does not
// interpret. All records are replicated, backed up, checked, and erased with their account. A new
// kind of object therefore needs only a [Declare], and catalog.ObjectsOf to read and change it.
//
// A key begins with its kind's [Prefix]. Numbers in keys are big-endian, and ids have 20 bytes. An
// object's value is a version byte and its fields. Secret fields are encrypted apart from the
// others, so those can be checked without a key.
package record
