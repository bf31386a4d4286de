// Package pasted reads values as people type them, or copy them from a chat, a document or another
// system: with invisible characters, in quotes, or in another notation.
//
// It accepts a text only if the text is unambiguous. Its errors name the offending character and its
// position, and never repeat the text, which may be a secret. An ordinary value is returned without
// allocating. The package imports only the standard library and keeps no state.
package pasted
