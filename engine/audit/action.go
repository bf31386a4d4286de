package audit

import (
	"slices"
	"strings"
)

// An Action is a kind of change: its subject, a dot and a verb. The names are stored.
type Action string

// The actions. Each states when it erases data or revokes a secret, so that a restore to an earlier
// time can name what it undoes. Those with the same subject stand together.
var (
	AccountCreated         = declare("account.created", never)
	AccountUpdated         = declare("account.updated", never)
	AccountDeleted         = declare("account.deleted", always)
	KeyCreated             = declare("key.created", never)
	KeyRevoked             = declare("key.revoked", always)
	SigningSecretRotated   = declare("signing_secret.rotated", always)
	QStashKeysRotated      = declare("qstash_keys.rotated", always)
	URLGroupCreated        = declare("url_group.created", never)
	URLGroupUpdated        = declare("url_group.updated", never)
	URLGroupDeleted        = declare("url_group.deleted", never)
	CredentialCreated      = declare("credential.created", never)
	CredentialUpdated      = declare("credential.updated", always)
	CredentialDeleted      = declare("credential.deleted", always)
	SignatureFormatUpdated = declare("signature_format.updated", ifChanged("secret"))
	SignatureFormatDeleted = declare("signature_format.deleted", always)
	DomainAdded            = declare("domain.added", never)
	DomainVerified         = declare("domain.verified", never)
	DomainDeleted          = declare("domain.deleted", always)
	DestinationUpdated     = declare("destination.updated", never)
	JobStarted             = declare("job.started", ifErasingJob)
	JobCanceled            = declare("job.canceled", never)
	QueueCreated           = declare("queue.created", never)
	QueueUpdated           = declare("queue.updated", never)
	QueueDeleted           = declare("queue.deleted", never)
	DeliveryUpdated        = declare("delivery.updated", never)
	DeliveryCanceled       = declare("delivery.canceled", never)
	DeliveryReplayed       = declare("delivery.replayed", never)
	DeliveryPurged         = declare("delivery.purged", always)
	DeliveriesExported     = declare("delivery.exported", never)
	ScheduleCreated        = declare("schedule.created", never)
	ScheduleUpdated        = declare("schedule.updated", unlessOnlyPaused)
	ScheduleDeleted        = declare("schedule.deleted", always)
	AppCreated             = declare("application.created", never)
	AppUpdated             = declare("application.updated", never)
	AppDeleted             = declare("application.deleted", always)
	EndpointCreated        = declare("endpoint.created", never)
	EndpointUpdated        = declare("endpoint.updated", ifChanged("poll_token", "transformation_code", "transformation_variables", "oauth", "mtls"))
	EndpointSecretRotated  = declare("endpoint.secret_rotated", always)
	EndpointDeleted        = declare("endpoint.deleted", always)
	InboxCreated           = declare("inbox.created", never)
	InboxUpdated           = declare("inbox.updated", ifChanged("secret", "verify_token", "url"))
	InboxDeleted           = declare("inbox.deleted", always)
	ConsumerMoved          = declare("consumer.moved", never)
	ConsumerDeleted        = declare("consumer.deleted", never)
	EventTypeCreated       = declare("event_type.created", never)
	EventTypeUpdated       = declare("event_type.updated", never)
	EventTypeDeleted       = declare("event_type.deleted", never)
	EventTypesImported     = declare("event_type.imported", never)
	MessageExpunged        = declare("message.expunged", always)
	MessageSkipped         = declare("message.skipped", never)
	AttemptExpunged        = declare("attempt.expunged", always)
	PortalTokenIssued      = declare("portal_token.issued", never)
	PortalTokensRevoked    = declare("portal_token.revoked", always)
	OrgTokenIssued         = declare("org_token.issued", never)
	OperatorTokenCreated   = declare("operator_token.created", never)
	OperatorTokenRevoked   = declare("operator_token.revoked", always)
	AdminTokenReplaced     = declare("admin_token.replaced", always)
	BackupRequested        = declare("backup.requested", never)
	BackupTaken            = declare("backup.taken", never)
	LineageRestored        = declare("lineage.restored", never)
	LineageHeld            = declare("lineage.held", never)
	LineageActivated       = declare("lineage.activated", never)
	LineageSplit           = declare("lineage.split", never)
	SourceRetried          = declare("source.retried", never)
	SourcePurged           = declare("source.purged", always)
	ScrubStarted           = declare("scrub.started", never)
	LeadershipTransferred  = declare("node.leadership_transferred", never)
	NodeAdded              = declare("node.added", never)
	NodeRemoved            = declare("node.removed", never)
	TrailStarted           = declare("audit.started", never) // only in stored entries
)

// Actions lists all actions, in the order of their declaration.
var Actions []Action

// An erasureRule reports whether an entry's change has erased data or revoked a secret.
type erasureRule func(*Entry) bool

var erasureRules = make(map[Action]erasureRule)

func declare(a Action, erases erasureRule) Action {
	Actions = append(Actions, a)
	erasureRules[a] = erases
	return a
}

func never(*Entry) bool  { return false }
func always(*Entry) bool { return true }

func ifChanged(fields ...string) erasureRule {
	return func(e *Entry) bool { return e.Changes.Has(fields...) }
}

func ifErasingJob(e *Entry) bool {
	return slices.Contains([]string{"purge", "expunge", "application.purge_content"}, e.Object.Name)
}

func unlessOnlyPaused(e *Entry) bool { return !e.Changes.Has("paused") || len(e.Changes) > 1 }

// ErasesOrRevokes reports whether the change has erased data, or ended the validity of a secret or a
// secret URL. An action of a later release counts, because it may have.
func (e *Entry) ErasesOrRevokes() bool {
	erases, isKnown := erasureRules[e.Action]
	return !isKnown || erases(e)
}

// Subject returns the part of the name before the dot.
func (a Action) Subject() string {
	subject, _, _ := strings.Cut(string(a), ".")
	return subject
}

// Is reports whether text is the action's name or its subject.
func (a Action) Is(text string) bool { return text == string(a) || text == a.Subject() }
