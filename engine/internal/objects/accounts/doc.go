// Package accounts manages accounts with their API keys, signing secrets and domains, including the
// reserved account for operator events and operator tokens.
//
// Reads use the state's in-memory directory of accounts. Changes are rare, so one lock serializes
// them. A change holds the lock from reading the directory until its commit.
//
// Most of its tests are in package engine.
package accounts
