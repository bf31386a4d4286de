package native

import (
	"bytes"

	"errors"

	"github.com/go-json-experiment/json/jsontext"
	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/source"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/internal/audit"
)

const (
	sendPath  = "/v1/send"
	batchPath = "/v1/send/batch"

	schedulesPath = "/v1/schedules"
	schedulePath  = "/v1/schedules/{id}"

	sessionPath = "/v1/session"
)

// Dialect returns the API under /v1, with further routes that follow its conventions.
func (h *Handlers) Dialect(more ...web.Route) *web.Dialect {
	routes := append(h.routes(), more...)
	for i := range routes {
		if routes[i].Access == Account {
			routes[i].Handle = h.hideAccountParameter(routes[i].Handle)
		}
	}
	return &web.Dialect{
		Routes: routes, Find: find, LimitBody: h.limitBody, Begin: begin, Identify: h.Identify,
		Authenticate: h.authorize, RefusesEarly: true, WriteError: writeError,
	}
}

func (h *Handlers) routes() []web.Route {
	return []web.Route{
		{Method: "POST", Path: sendPath, Access: Account, Scope: web.Send, Handle: h.send},
		{Method: "POST", Path: batchPath, Access: Account, Scope: web.Send, Handle: h.sendBatch, Around: web.ReserveForwardedBatch},
		{Method: "GET", Path: "/v1/default-policy", Access: Account, Scope: web.Read, Handle: h.getDefaultPolicy},
		{Method: "PATCH", Path: "/v1/default-policy", Access: Account, Scope: web.Full, Handle: h.changeDefaultPolicy},
		{Method: "DELETE", Path: "/v1/default-policy", Access: Account, Scope: web.Full, Handle: h.deleteDefaultPolicy},
		{Method: "GET", Path: "/v1/deliveries", Access: Account, Scope: web.Read, Handle: h.ListDeliveries, Flags: acrossAccounts},
		{Method: "GET", Path: "/v1/deliveries/{id}", Access: Account, Scope: web.Read, Handle: h.GetDelivery},
		{Method: "PATCH", Path: "/v1/deliveries/{id}", Access: Account, Scope: web.Support, Handle: h.changeDelivery},
		{Method: "POST", Path: "/v1/deliveries/{id}/run", Access: Account, Scope: web.Support, Handle: h.runDelivery},
		{Method: "POST", Path: "/v1/deliveries/change", Access: Account, Scope: web.Support, Handle: h.changeDeliveries},
		{Method: "POST", Path: "/v1/deliveries/cancel", Access: Account, Scope: web.Full, Handle: h.CancelDeliveries},
		{Method: "POST", Path: "/v1/deliveries/{id}/cancel", Access: Account, Scope: web.Full, Handle: h.CancelDelivery},
		{Method: "POST", Path: "/v1/deliveries/{id}/replay", Access: Account, Scope: web.Support, Handle: h.ReplayDelivery},
		{Method: "GET", Path: "/v1/dead-letters", Access: Account, Scope: web.Read, Handle: h.ListDeadLetters, Flags: acrossAccounts},
		{Method: "DELETE", Path: "/v1/dead-letters", Access: Account, Scope: web.Full, Handle: h.PurgeDeadLetters},
		{Method: "POST", Path: "/v1/dead-letters/replay", Access: Account, Scope: web.Support, Handle: h.ReplayDeadLetters},
		{Method: "GET", Path: "/v1/failures", Access: Account, Scope: web.Read, Handle: h.ListFailures, Flags: acrossAccounts},
		{Method: "GET", Path: "/v1/replays", Access: Account, Scope: web.Read, Handle: h.ListReplays},
		{Method: "GET", Path: "/v1/replays/{id}", Access: Account, Scope: web.Read, Handle: h.GetReplay},
		{Method: "POST", Path: "/v1/replays/{id}/cancel", Access: Account, Scope: web.Support, Handle: h.CancelReplay},
		{Method: "GET", Path: "/v1/jobs", Access: Account, Scope: web.Read, Handle: h.ListJobs},
		{Method: "GET", Path: "/v1/jobs/{id}", Access: Account, Scope: web.Read, Handle: h.GetJob},
		{Method: "POST", Path: "/v1/jobs/{id}/cancel", Access: Account, Scope: web.Support, Handle: h.CancelJob},
		{Method: "GET", Path: schedulesPath, Access: Account, Scope: web.Read, Handle: h.listSchedules},
		{Method: "POST", Path: schedulesPath, Access: Account, Scope: web.Full, Handle: h.createSchedule},
		{Method: "GET", Path: schedulePath, Access: Account, Scope: web.Read, Handle: h.getSchedule},
		{Method: "PUT", Path: schedulePath, Access: Account, Scope: web.Full, Handle: h.putSchedule},
		{Method: "PATCH", Path: schedulePath, Access: Account, Scope: web.Full, Handle: h.changeSchedule},
		{Method: "DELETE", Path: schedulePath, Access: Account, Scope: web.Full, Handle: h.deleteSchedule},
		{Method: "POST", Path: schedulePath + "/pause", Access: Account, Scope: web.Full, Handle: h.setSchedulePaused(true)},
		{Method: "POST", Path: schedulePath + "/resume", Access: Account, Scope: web.Full, Handle: h.setSchedulePaused(false)},
		{Method: "POST", Path: schedulePath + "/run", Access: Account, Scope: web.Support, Handle: h.runSchedule},
		{Method: "GET", Path: "/v1/schedule-preview", Access: Account, Scope: web.Read, Handle: h.previewSchedule},
		{Method: "GET", Path: "/v1/domains", Access: Account, Scope: web.Read, Handle: h.ListDomains},
		{Method: "POST", Path: "/v1/domains", Access: Account, Scope: web.Full, Handle: h.AddDomain},
		{Method: "POST", Path: "/v1/domains/verify", Access: Account, Scope: web.Full, Handle: h.VerifyDomain},
		{Method: "GET", Path: "/v1/domains/{domain}", Access: Account, Scope: web.Read, Handle: h.GetDomain},
		{Method: "DELETE", Path: "/v1/domains/{domain}", Access: Account, Scope: web.Full, Handle: h.DeleteDomain},
		{Method: "GET", Path: "/v1/destinations", Access: Owner, Scope: web.Read, Handle: h.ListDestinations, Flags: acrossAccounts},
		{Method: "GET", Path: "/v1/destinations/{host}", Access: Owner, Scope: web.Read, Handle: h.GetDestination},
		{Method: "PATCH", Path: "/v1/destinations/{host}", Access: Owner, Scope: web.Full, Handle: h.ChangeDestination},
		{Method: "POST", Path: "/v1/destinations/{host}/pause", Access: Owner, Scope: web.Full, Handle: h.PauseDestination},
		{Method: "POST", Path: "/v1/destinations/{host}/resume", Access: Owner, Scope: web.Full, Handle: h.ResumeDestination},
		{Method: "GET", Path: "/v1/queues", Access: Account, Scope: web.Read, Handle: h.listQueues},
		{Method: "POST", Path: "/v1/queues", Access: Account, Scope: web.Full, Handle: h.createQueue},
		{Method: "GET", Path: "/v1/queues/{name}", Access: Account, Scope: web.Read, Handle: h.getQueue},
		{Method: "PATCH", Path: "/v1/queues/{name}", Access: Account, Scope: web.Full, Handle: h.changeQueue},
		{Method: "DELETE", Path: "/v1/queues/{name}", Access: Account, Scope: web.Full, Handle: h.deleteQueue},
		{Method: "POST", Path: "/v1/queues/{name}/pause", Access: Account, Scope: web.Full, Handle: h.pauseQueue(true)},
		{Method: "POST", Path: "/v1/queues/{name}/resume", Access: Account, Scope: web.Full, Handle: h.pauseQueue(false)},
		{Method: "GET", Path: "/v1/keys", Access: Account, Scope: web.Full, Handle: h.ListKeys},
		{Method: "POST", Path: "/v1/keys", Access: Account, Scope: web.Full, Handle: h.CreateKey, Around: h.guardNewKey},
		{Method: "DELETE", Path: "/v1/keys/{id}", Access: Account, Scope: web.Full, Handle: h.DeleteKey},
		{Method: "GET", Path: "/v1/signing-secret", Access: Account, Scope: web.Full, Handle: h.GetSigningSecret},
		{Method: "PUT", Path: "/v1/signing-secret", Access: Account, Scope: web.Full, Handle: h.setSigningSecret},
		{Method: "POST", Path: "/v1/signing-secret/rotate", Access: Account, Scope: web.Full, Handle: h.RotateSigningSecret},
		{Method: "GET", Path: "/v1/signature-format", Access: Account, Scope: web.Read, Handle: h.getSignatureFormat},
		{Method: "PUT", Path: "/v1/signature-format", Access: Account, Scope: web.Full, Handle: h.putSignatureFormat},
		{Method: "DELETE", Path: "/v1/signature-format", Access: Account, Scope: web.Full, Handle: h.deleteSignatureFormat},
		{Method: "GET", Path: "/v1/credentials", Access: Account, Scope: web.Read, Handle: h.listCredentials, Flags: web.LargeResponse},
		{Method: "GET", Path: credentialPath, Access: Account, Scope: web.Read, Handle: h.getCredential},
		{Method: "PUT", Path: credentialPath, Access: Account, Scope: web.Full, Handle: h.putCredential},
		{Method: "DELETE", Path: credentialPath, Access: Account, Scope: web.Full, Handle: h.deleteCredential},
		{Method: "GET", Path: "/v1/certificates", Access: Overview, Scope: web.Read, Handle: h.listCertificates},
		{Method: "GET", Path: "/v1/conditions", Access: Overview, Scope: web.Read, Handle: h.listConditions, Flags: web.LargeResponse},
		{Method: "GET", Path: "/v1/search", Access: Overview, Scope: web.Read, Handle: h.search},
		{Method: "GET", Path: "/v1/top/applications", Access: Overview, Scope: web.Read, Handle: h.listBusiestApps},
		{Method: "GET", Path: "/v1/top/failing-endpoints", Access: Overview, Scope: web.Read, Handle: h.listFailingEndpoints},
		{Method: "GET", Path: "/v1/audit", Access: Overview, Scope: web.Read, Handle: h.listAudit},
		{Method: "POST", Path: "/v1/audit/start", Access: Admin, Scope: web.Full, Handle: h.startAudit},
		{Method: "GET", Path: "/v1/accounts", Access: Signup, Scope: web.Read, Handle: h.ListAccounts},
		{Method: "POST", Path: "/v1/accounts", Access: Signup, Scope: web.Full, Handle: h.CreateAccount},
		{Method: "GET", Path: "/v1/accounts/{id}", Access: Admin, Scope: web.Read, Handle: h.GetAccount},
		{Method: "PATCH", Path: "/v1/accounts/{id}", Access: Admin, Scope: web.Full, Handle: h.ChangeAccount},
		{Method: "DELETE", Path: "/v1/accounts/{id}", Access: Admin, Scope: web.Full, Handle: h.DeleteAccount},
		{Method: "GET", Path: "/v1/sources", Access: Admin, Scope: web.Read, Handle: h.listSources},
		{Method: "GET", Path: "/v1/sources/{name}/refused", Access: Admin, Scope: web.Read, Handle: h.listRefused},
		{Method: "DELETE", Path: "/v1/sources/{name}/refused", Access: Admin, Scope: web.Full, Handle: h.changeRefused(audit.SourcePurged, (*source.Source).Purge)},
		{Method: "POST", Path: "/v1/sources/{name}/refused/retry", Access: Admin, Scope: web.Full, Handle: h.changeRefused(audit.SourceRetried, (*source.Source).Retry)},
		{Method: "GET", Path: "/v1/operator-tokens", Access: Admin, Scope: web.Full, Handle: h.ListOperatorTokens},
		{Method: "POST", Path: "/v1/operator-tokens", Access: Admin, Scope: web.Full, Handle: h.CreateOperatorToken},
		{Method: "DELETE", Path: "/v1/operator-tokens/{id}", Access: Admin, Scope: web.Full, Handle: h.DeleteOperatorToken},
		{Method: "GET", Path: sessionPath, Scope: web.NoScope, Handle: h.getSession, Around: h.guardSession},
		{Method: "POST", Path: sessionPath, Scope: web.NoScope, Handle: h.createSession, Around: h.guardSession},
		{Method: "DELETE", Path: sessionPath, Scope: web.NoScope, Handle: deleteSession, Around: h.guardSession, Flags: web.Local},
	}
}

func find(rt *web.Router, path []byte) web.Match {
	m := rt.Match(path)
	if m.Resource == nil {
		m = findWithoutExtraSlashes(rt, path)
	}
	if m.IsMalformed() {
		return web.Match{}
	}
	return m
}

// findWithoutExtraSlashes ignores the slashes that result from joining a base URL and a path, but
// only on account routes. A proxy may restrict the other routes by path, and another spelling must
// not bypass it. "/v1/domains/" is a missing domain, not the list.
func findWithoutExtraSlashes(rt *web.Router, path []byte) web.Match {
	rest, ok := bytes.CutPrefix(bytes.TrimLeft(path, "/"), []byte("v1/"))
	m := rt.Match(append([]byte("/v1/"), bytes.Trim(rest, "/")...))
	if !ok || m.Resource == nil || m.Resource.HasItems() && bytes.HasSuffix(path, []byte("/")) {
		return web.Match{}
	}
	if access := m.Resource.Routes[0].Access; access != Account && access != Owner {
		return web.Match{}
	}
	return m
}

func begin(c *web.Call) (done bool, err error) {
	c.LargeResponse = len(c.HTTP.URI().QueryString()) > 0 && c.HTTP.QueryArgs().Has("include")
	return false, nil
}

func writeError(ctx *fasthttp.RequestCtx, err error, p *problem.Problem) {
	if _, ok := errors.AsType[*jsontext.SyntacticError](err); ok {
		p = p.WithContentType(ctx.Request.Header.ContentType(), ctx.PostBody())
	}
	problem.Write(ctx, p)
}

// limitBody allows a large body only for the sends and credentials of an account that may send.
func (h *Handlers) limitBody(r *web.Resource, header *fasthttp.RequestHeader, u *fasthttp.URI) (limit web.BodyLimit, err error) {
	switch {
	case r != nil && (r.Path == sendPath || r.Path == schedulesPath || r.Path == schedulePath || r.Path == credentialPath):
		limit = h.SendLimit()
	case r != nil && r.Path == batchPath:
		limit = h.BatchLimit()
	default:
		return limit, nil
	}
	key, err := h.credential(header)
	var caller web.Caller
	if err == nil {
		limit.Payer.Account, caller, err = h.accountOf(key, u)
	}
	return h.AllowSendBody(limit, &caller, err)
}
