// Package targeturl validates and canonicalizes target URLs, host names and domains.
//
// It checks only text; the transport checks the addresses that a name resolves to. Its errors are
// written for users, to follow "invalid <field>: ". [Rules] are safe for concurrent use.
//
// A URL is parsed once, and the SSRF protection, the masking of credentials and the outgoing request
// all use that result. A malformed URL is repaired as a browser would repair it, but a well-formed URL
// keeps its text. A browser's parser would also change well-formed URLs, such as /a/../b, and a
// receiver may rely on their exact text.
package targeturl
