// Package podupdate implements "harepost cluster update-pods", which rolls a change out to a
// cluster's pods in Kubernetes. It stops a running node only while all others are ready.
//
// The StatefulSet controller does not give that guarantee. A cluster needs podManagementPolicy
// Parallel, because no node is ready without a majority. With that policy, the controller checks only
// the pods with a higher ordinal than the pod that it deletes, and it ignores disruption budgets.
// maxUnavailable would count all pods, but needs a feature gate.
//
// The Helm chart therefore sets the rolling update's partition above the highest ordinal, so that the
// controller deletes no pod. The controller then creates each pod from status.currentRevision, which
// the updater sets to status.updateRevision. The effect is the same as with the update strategy
// OnDelete. An existing StatefulSet cannot be switched to OnDelete by server-side apply, which Helm
// uses: server-side apply keeps the defaulted rollingUpdate field, and OnDelete forbids that field.
//
// The updater keeps no state, so it may be restarted at any time. test/e2e/kubernetes runs it against
// Kubernetes' own controllers. The drawback of this design is that the updater needs a pod of its own,
// with an RBAC role.
package podupdate
