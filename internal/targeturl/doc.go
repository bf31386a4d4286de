// Package targeturl validates and canonicalizes target URLs, host names and domains.
//
// It checks only text; the transport checks the addresses that a name resolves to. Its errors are
// written for users, to follow "invalid <field>: ". [Rules] are safe for concurrent use.
package targeturl
