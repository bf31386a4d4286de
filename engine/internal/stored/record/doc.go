// Package record declares the kinds of objects that accounts store, and their indexes. Their keys
// and values are part of the log and state formats. The package has no I/O and no goroutines.
//
// An object is one record: a small key-value pair that command.Records writes and the applier does
// not interpret. All records are replicated, backed up, checked for damage, and erased with their
// account. A new kind of object therefore needs only a call of [Declare], and catalog.ObjectsOf to
// read and change the objects.
//
// A key begins with its kind's [Prefix]. Numbers in keys are big-endian, and ids have 20 bytes. An
// object's value is a version byte followed by the object's fields. Secret fields are encrypted
// separately, so the other fields can be checked without an encryption key.
package record
