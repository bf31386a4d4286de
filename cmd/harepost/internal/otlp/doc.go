// Package otlp exports spans to an OpenTelemetry collector. The standard OTEL_ environment variables
// configure it.
//
// OpenTelemetry's libraries provide the protocols, their settings and the resource. This package has
// its own queue of spans, because the SDK's queue accepts only spans from the SDK's tracer, and does
// not count the spans that it drops. The sampler is our own code too. It is in package tracing, so that
// the engine does not depend on the SDK.
//
// An [Exporter] has one goroutine, from [Open] to Close. While the collector is down, the exporter
// keeps at most a full queue and one batch in memory; further spans are dropped and counted. So are the
// spans that the collector rejects. A crash loses the queue. Close exports it, unless the collector is too slow.
package otlp
