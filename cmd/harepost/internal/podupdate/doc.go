// Package podupdate implements "harepost cluster update-pods", which rolls a change out to a
// cluster's pods in Kubernetes. It stops a running node only while all others are ready.
//
// The StatefulSet controller does not guarantee that. A cluster needs podManagementPolicy Parallel,
// because no node is ready without a majority. With that policy the controller looks only at the
// pods above the one that it deletes, and it ignores disruption budgets. maxUnavailable would count
// all pods, but needs a feature gate.
//
// The chart therefore sets a partition above all pods, so that the controller deletes none. It then
// creates each pod from status.currentRevision, which the updater sets to status.updateRevision.
// The result is that of the strategy OnDelete. An existing StatefulSet cannot get that strategy by
// server-side apply, which Helm uses: it keeps the defaulted rollingUpdate, and OnDelete forbids it.
//
// The updater keeps no state, so it may be restarted at any time. test/e2e/kubernetes runs it
// against Kubernetes' own controllers. The price of the design is one more pod, with a role.
package podupdate
