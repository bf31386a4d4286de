// Package otlp exports spans to an OpenTelemetry collector, as the standard OTEL_ variables say.
//
// OpenTelemetry's libraries provide the protocols, their settings and the resource. The queue is this
// package's own, because the SDK's takes only the spans of its tracer, and does not count its
// drops. So is the sampler, in package tracing, which keeps the SDK out of the engine.
//
// An [Exporter] has one goroutine, from [Open] to Close. A collector that is down costs the queue and
// one batch; further spans are dropped and counted.
package otlp
