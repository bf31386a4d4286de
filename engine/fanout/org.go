package fanout

// Organizations with a fixed id. Svix's own server uses the same ids, so its tokens stay valid.
var (
	// DefaultOrg is the organization of a token for which none was named.
	DefaultOrg, _ = OrgPrefix.Parse("org_23rb8YdGqMT0qIzpgGwdXfHirMu")

	// ManagementOrg receives the operational webhooks of the other organizations.
	ManagementOrg, _ = OrgPrefix.Parse("org_00000000000SvixManagement00")
)

// The event types of operational webhooks.
const (
	EndpointCreated  = "endpoint.created"
	EndpointUpdated  = "endpoint.updated"
	EndpointDeleted  = "endpoint.deleted"
	EndpointDisabled = "endpoint.disabled"
	AttemptFailing   = "message.attempt.failing"
	AttemptExhausted = "message.attempt.exhausted"
	AttemptRecovered = "message.attempt.recovered"
)
