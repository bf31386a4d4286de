package qstash

import (
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/problem"
)

// Upstash Workflow shares QStash's address and token, but its server stores the steps of a run and
// sends them with every call. Accepted as a plain message, a run would hang after its first step.

const (
	noWorkflow       = "Upstash Workflow is not supported"
	noWorkflowDetail = "Harepost serves only QStash's messages, queues and schedules, and a run would hang after its first step; " +
		"keep workflows on Upstash, or publish each step as a message"
)

var (
	errWorkflowRoute  = &problem.Problem{Status: fasthttp.StatusNotFound, Message: noWorkflow, Detail: noWorkflowDetail}
	errWorkflowHeader = &problem.Problem{Status: fasthttp.StatusBadRequest, Message: noWorkflow, Detail: noWorkflowDetail}
)

// refuseWorkflowRoute returns an error if a path below the root belongs to Upstash Workflow.
func refuseWorkflowRoute(path string) error {
	for _, prefix := range []string{"/trigger/", "/batch/trigger/", "/workflows/", "/notify/", "/wait/", "/waiters/"} {
		if strings.HasPrefix(path+"/", prefix) {
			return errWorkflowRoute
		}
	}
	return nil
}
