// Package sources tests the program against real PostgreSQL, PgBouncer and NATS servers, which it
// starts on loopback.
package sources
