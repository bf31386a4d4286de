// Package accounts manages accounts with their API keys, signing secrets and domains, including the
// reserved account for operator events and operator tokens.
//
// Reads use the state's in-memory directory. Changes are rare, so one lock serializes them from
// reading the directory until the commit.
package accounts
