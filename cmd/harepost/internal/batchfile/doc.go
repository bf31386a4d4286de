// Package batchfile reads the sends or messages of --batch, and splits them into requests.
//
// A [Reader] streams the file, so its memory use does not depend on the file's size. It records the
// position of each send for error messages, and continues after a malformed object.
package batchfile
