package podupdate

import (
	"context"
	"fmt"
	"slices"
	"time"
)

// complete describes a StatefulSet that needs no step.
const complete = "all pods are updated and ready"

// step makes at most one change to the StatefulSet or its pods, and describes it, or why it waits.
func step(ctx context.Context, api *client, name string, now time.Time) (string, error) {
	set, err := api.statefulSet(ctx, name)
	if err != nil {
		return "", err
	}
	switch replicas, status := set.Spec.Replicas, set.Status; {
	case status.ObservedGeneration != set.Metadata.Generation:
		return "waiting for Kubernetes to process the StatefulSet's change", nil
	case set.Spec.UpdateStrategy.RollingUpdate.Partition < replicas:
		return "", fmt.Errorf("the partition of the StatefulSet %s does not cover its %d pods, so the updater replaces none: apply the chart's updateStrategy", name, replicas)
	case status.CurrentRevision != status.UpdateRevision:
		return "new pods get the revision " + status.UpdateRevision, api.promoteRevision(ctx, set)
	case status.Replicas > replicas:
		return "waiting for surplus pods to stop", nil
	case status.UpdatedReplicas == replicas && status.ReadyReplicas == replicas:
		return complete, nil
	}

	pods := make([]*pod, set.Spec.Replicas)
	for i := range pods {
		if pods[i], err = api.pod(ctx, fmt.Sprint(name, "-", i)); err != nil {
			return "", err
		}
	}
	readyBefore := now.Add(-time.Duration(set.Spec.MinReadySeconds) * time.Second)
	next, awaited := choose(pods, set.Status.UpdateRevision, readyBefore)
	switch {
	case next != nil && next.isStopped():
		// An eviction would be refused while other pods are down too.
		return "replacing the pod " + next.Metadata.Name + ", which does not run", api.delete(ctx, next)
	case next != nil:
		// Unlike a deletion, an eviction respects the disruption budget, so it cannot coincide with an
		// eviction by a node drain.
		return "replacing the pod " + next.Metadata.Name, api.evict(ctx, next)
	case awaited != nil:
		return "waiting for the pod " + awaited.Metadata.Name + " to be ready", nil
	}
	return complete, nil
}

// choose returns the outdated pod to replace, or else a pod that is down, or neither. A pod counts
// as down unless it has been ready since readyBefore.
func choose(pods []*pod, revision string, readyBefore time.Time) (next, awaited *pod) {
	var down, outdated []*pod
	for _, p := range slices.Backward(pods) {
		if !p.isReadySince(readyBefore) {
			down = append(down, p)
		}
		if p.isOutdated(revision) {
			outdated = append(outdated, p)
		}
	}
	// A stopped pod has no vote to lose, and the update may be its repair. It keeps its revision
	// while the new one has yet to start, because it may recover and the new one may not.
	isUnproven := func(p *pod) bool { return !p.isPresent() || p.isStopped() && !p.isOutdated(revision) }
	if i := slices.IndexFunc(outdated, (*pod).isStopped); i >= 0 && !slices.ContainsFunc(pods, isUnproven) {
		return outdated[i], nil
	}
	switch {
	case len(down) == 1 && down[0].isOutdated(revision):
		return down[0], nil
	case len(down) > 0:
		// Even an unready node may be part of the majority, for instance while it catches up.
		return nil, down[0]
	case len(outdated) > 0:
		return outdated[0], nil
	}
	return nil, nil
}
