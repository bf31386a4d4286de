package sendreq

import "slices"

// The paths of the fields that each body can have, for the advice about an unknown one.
var (
	policyNames = []string{"max_attempts", "backoff", "jitter", "base_delay_ms", "max_delay_ms", "timeout_ms", "respect_retry_after", "retry_on"}
	quotaPaths  = []string{"quota", "quota.limit", "quota.period_seconds"}
	limitPaths  = append([]string{"rate", "parallelism", "reset_quota", "paused"}, quotaPaths...)

	// requestPaths are the fields that a send shares with its callbacks.
	requestPaths = append([]string{"target", "method", "headers", "delivery", "retry_delay", "delay_ms"}, below("delivery", policyNames)...)
	sendPaths    = slices.Concat(requestPaths, []string{
		"body", "body_encoding", "idempotency_key", "sign", "credential", "labels", "metadata", "not_before", "expires_at", "ordering_key",
		"on_failure", "queue", "flow_key", "rate", "parallelism", "traceparent", "callback", "failure_callback",
	}, quotaPaths, below("callback", requestPaths), []string{"callback.each_attempt"}, below("failure_callback", requestPaths))
)

// SendPaths returns the paths of the fields of a send that is a member of another object.
func SendPaths(member string) []string { return below(member, sendPaths) }

// below returns the paths of an object's fields.
func below(object string, names []string) (paths []string) {
	for _, name := range names {
		paths = append(paths, object+"."+name)
	}
	return paths
}
