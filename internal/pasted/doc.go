// Package pasted reads values as people type them, or copy them from a chat, a document or another
// system: with invisible characters, in quotes, as a link, or in another notation.
//
// It reads a text only if that has one meaning. Its errors name the character and its position, and
// never repeat the text, which may be a secret. An ordinary value is returned without allocating.
// The package imports only the standard library and keeps no state.
package pasted
