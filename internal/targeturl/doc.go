// Package targeturl validates and canonicalizes target URLs, host names and domains.
//
// It checks only text; the transport checks the addresses that a name resolves to. Its errors are
// written for users, to follow "invalid <field>: ". [Rules] are safe for concurrent use.
//
// A URL is read once, and the guard, the masking and the request all use that result. It is
// repaired as a browser does only if it has a flaw. A browser's parser would also change
// well-formed URLs, such as /a/../b, on which a receiver may rely.
package targeturl
