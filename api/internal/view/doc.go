// Package view defines how responses show attempts, conditions, credentials, payloads and statistics, and
// reads credentials from requests. All of the server's APIs (dialects) share it. No view has a secret.
//
// A dialect that uses other JSON field names converts a view, such as an [Attempt], to its own struct, which
// differs only in its tags. After a field is added to the view, that conversion does not compile until the
// dialect has added the field too.
//
// A send can ask for redaction with a list such as "body,header[X-Token]". Such a value is shown as
// "REDACTED:" and its SHA-256 in hexadecimal. The receiver still gets the stored value. A caller whose
// API key has no payload access must get neither headers nor a body.
package view
