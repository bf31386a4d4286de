// Package listen implements "harepost listen", a webhook receiver for development. It prints
// requests, verifies their signatures, simulates failures and forwards to a local application. The
// demo reuses its [Receiver].
package listen
