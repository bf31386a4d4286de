// Package jsondec decodes JSON request bodies without reflection or copying.
//
// Most handlers call [ParseObject] with a function that reads one member. The send path reuses a
// [Decoder] instead. Errors are 400 responses that name the field, and unknown fields become
// [Warnings]. A Decoder is not safe for concurrent use.
package jsondec
