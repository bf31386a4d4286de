package podupdate

import (
	"slices"
	"time"
)

// metadata holds the fields of an object's metadata that the updater reads.
type metadata struct {
	Name, UID, ResourceVersion string
	Generation                 int64
	DeletionTimestamp          time.Time
	Labels                     map[string]string
}

// A statefulSet holds the fields of a StatefulSet that the updater reads.
type statefulSet struct {
	Metadata metadata
	Spec     struct {
		Replicas, MinReadySeconds int
		UpdateStrategy            struct{ RollingUpdate struct{ Partition int } }
	}
	Status struct {
		ObservedGeneration                       int64
		CurrentRevision, UpdateRevision          string
		Replicas, ReadyReplicas, UpdatedReplicas int
	}
}

// A pod holds the fields of a Pod that the updater reads. A missing pod has only a name.
type pod struct {
	Metadata metadata
	Status   struct {
		Phase             string
		Conditions        []condition
		ContainerStatuses []containerStatus
	}
}

type condition struct {
	Type, Status       string
	LastTransitionTime time.Time
}

type containerStatus struct {
	Name  string
	State struct{ Waiting struct{ Reason string } }
}

// serverContainer is the chart's name for the container that runs the node.
const serverContainer = "harepost"

// isPresent reports whether the pod exists and is not terminating.
func (p *pod) isPresent() bool {
	return p.Metadata.UID != "" && p.Metadata.DeletionTimestamp.IsZero()
}

func (p *pod) isOutdated(revision string) bool {
	return p.isPresent() && p.Metadata.Labels["controller-revision-hash"] != revision
}

func (p *pod) isReadySince(t time.Time) bool {
	return p.isPresent() && slices.ContainsFunc(p.Status.Conditions, func(c condition) bool {
		return c.Type == "Ready" && c.Status == "True" && !c.LastTransitionTime.After(t)
	})
}

// isStopped reports whether the node waits to start, as after repeated crashes. The phase alone does
// not decide: a pod is also pending while its node runs and another container cannot start.
func (p *pod) isStopped() bool {
	for _, c := range p.Status.ContainerStatuses {
		if c.Name == serverContainer {
			return c.State.Waiting.Reason != ""
		}
	}
	return p.Status.Phase == "Pending"
}
