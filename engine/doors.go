package engine

import (
	"context"
	"time"

	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/objects/catalog"
	"github.com/harepost/harepost/engine/internal/stored/record"
)

// doors are the types through which callers reach the services. Each lists the methods that callers
// need, and the service documents them. An alias of the service would export all its methods for
// ever.
//
// go doc hides the methods of an unexported interface, so each door's comment names them. The interfaces
// stay unexported, because an exported one could never gain a method.
type doors struct {
	catalog   Catalog
	messages  Messages
	history   History
	queues    Queues
	schedules Schedules
	receivers Receivers
}

func (e *Engine) newDoors() doors {
	return doors{
		Catalog{e.catalog}, Messages{e.messages}, History{e.history},
		Queues{e.queues}, Schedules{e.schedules}, Receivers{e.receivers},
	}
}

// Catalog returns the applications, endpoints and event types of all accounts.
func (e *Engine) Catalog() *Catalog { return &e.doors.catalog }

// Messages returns the engine's service for messages.
func (e *Engine) Messages() *Messages { return &e.doors.messages }

// History returns the stored messages and attempts of all applications.
func (e *Engine) History() *History { return &e.doors.history }

// Tasks returns the engine's service for the jobs of applications.
func (e *Engine) Tasks() Tasks { return Tasks{e.jobs.Tasks()} }

// Queues returns the named queues of all accounts.
func (e *Engine) Queues() *Queues { return &e.doors.queues }

// Schedules returns the schedules of all accounts.
func (e *Engine) Schedules() *Schedules { return &e.doors.schedules }

// Receivers returns the engine's service for what receivers ask for beyond a plain request.
func (e *Engine) Receivers() *Receivers { return &e.doors.receivers }

// A Catalog keeps applications, endpoints and event types, and links organizations to accounts.
//
// [github.com/harepost/harepost/engine/internal/objects/catalog.Service] documents its methods:
//   - App, Apps, CreateApp, CreateAppWithReply, UpdateApp, DeleteApp, OperationalApp
//   - Endpoint, EndpointOrDeleted, Endpoints, CreateEndpoint, CreateEndpointWithReply, ImportEndpoint,
//     UpdateEndpoint, RotateSecret, DeleteEndpoint
//   - EventType, EventTypes, CreateEventType, ImportEventTypes, UpdateEventType, DeleteEventType
//   - OrgName, AccountOfOrgName, TokenSecret, StoredTokenSecret, Response, SaveResponse
type Catalog struct {
	catalogMethods
}

type catalogMethods interface {
	App(ctx context.Context, a AccountID, ref string) (fanout.App, error)
	Apps(ctx context.Context, a AccountID, c fanout.Cursor[fanout.ID]) (fanout.Page[fanout.App], error)
	CreateApp(ctx context.Context, a AccountID, app fanout.App, getIfExists bool) (_ fanout.App, created bool, err error)
	CreateAppWithReply(ctx context.Context, a AccountID, app fanout.App, getIfExists bool, reply *fanout.Reply[fanout.App]) (_ fanout.App, created bool, err error)
	UpdateApp(ctx context.Context, a AccountID, ref string, upsert bool, change func(*fanout.App) error) (app fanout.App, created bool, err error)
	DeleteApp(ctx context.Context, a AccountID, ref string) error
	OperationalApp(ctx context.Context, a AccountID, create bool) (fanout.App, error)

	Endpoint(ctx context.Context, a AccountID, app fanout.ID, ref string) (fanout.Endpoint, error)
	EndpointOrDeleted(ctx context.Context, a AccountID, app, id fanout.ID) (fanout.Endpoint, error)
	Endpoints(ctx context.Context, a AccountID, app fanout.ID, c fanout.Cursor[fanout.ID]) (fanout.Page[fanout.Endpoint], error)
	CreateEndpoint(ctx context.Context, a AccountID, app fanout.ID, ep fanout.Endpoint) (fanout.Endpoint, error)
	CreateEndpointWithReply(ctx context.Context, a AccountID, app fanout.ID, ep fanout.Endpoint, reply *fanout.Reply[fanout.Endpoint]) (fanout.Endpoint, error)
	ImportEndpoint(ctx context.Context, a AccountID, app fanout.ID, ep fanout.Endpoint) (_ fanout.Endpoint, created bool, err error)
	UpdateEndpoint(ctx context.Context, a AccountID, app fanout.ID, ref string, upsert bool, change func(*fanout.Endpoint) error) (_ fanout.Endpoint, created bool, err error)
	RotateSecret(ctx context.Context, a AccountID, app fanout.ID, ref, key string, grace time.Duration, byCustomer bool) error
	DeleteEndpoint(ctx context.Context, a AccountID, app fanout.ID, ref string) error

	EventType(ctx context.Context, a AccountID, name string) (fanout.EventType, error)
	EventTypes(ctx context.Context, a AccountID, c fanout.Cursor[string], keep func(*fanout.EventType) bool) (fanout.Page[fanout.EventType], error)
	CreateEventType(ctx context.Context, a AccountID, t fanout.EventType) (fanout.EventType, error)
	ImportEventTypes(ctx context.Context, a AccountID, in fanout.TypeImport) (fanout.TypeChanges, error)
	UpdateEventType(ctx context.Context, a AccountID, name string, upsert bool, change func(*fanout.EventType) error) (t fanout.EventType, created bool, err error)
	DeleteEventType(ctx context.Context, a AccountID, name string, expunge bool) error

	OrgName(ctx context.Context, a AccountID) (string, error)
	AccountOfOrgName(ctx context.Context, name string, create bool) (AccountID, error)
	TokenSecret(ctx context.Context) ([]byte, error)
	StoredTokenSecret(context.Context) ([]byte, error)
	Response(ctx context.Context, a AccountID, hash [16]byte) (data []byte, found bool, err error)
	SaveResponse(ctx context.Context, a AccountID, hash [16]byte, data []byte) error
}

// Messages creates messages, which are delivered to the endpoints of an application.
//
// [github.com/harepost/harepost/engine/internal/intake/messages.Service] documents its methods:
//   - Create, SendExample, SendTest, Resend, AwaitCreations
type Messages struct {
	messageMethods
}

type messageMethods interface {
	Create(ctx context.Context, a AccountID, appRef string, m *fanout.Message, retention time.Duration, idempotency *[16]byte) (created fanout.Message, replayed bool, err error)
	SendExample(ctx context.Context, a AccountID, app, endpoint fanout.ID, m *fanout.Message) (fanout.Message, error)
	SendTest(ctx context.Context, a AccountID, app, endpoint fanout.ID, m *fanout.Message) (fanout.Message, error)
	Resend(ctx context.Context, a AccountID, app, msg, endpoint fanout.ID) error
	AwaitCreations()
}

// History reads and expunges the messages of applications and their attempts.
//
// [github.com/harepost/harepost/engine/internal/views/history.Service] documents its methods:
//   - Message, Messages, MessagesOfEndpoint, Search, Summary, Destinations, DestinationsAndSkipped
//   - Attempt, AttemptsOfMessage, AttemptsOfEndpoint, Stats
//   - ExpungePayload, ExpungeResponse
type History struct{ historyMethods }

type historyMethods interface {
	Message(ctx context.Context, a AccountID, app fanout.ID, ref string, withContent bool) (fanout.Message, error)
	Messages(ctx context.Context, a AccountID, app fanout.ID, f fanout.Filter, c fanout.Cursor[fanout.ID]) (fanout.Page[fanout.Message], error)
	MessagesOfEndpoint(ctx context.Context, a AccountID, app, endpoint fanout.ID, f fanout.Filter, c fanout.Cursor[fanout.ID]) (fanout.Page[fanout.Progress], error)
	Search(ctx context.Context, a AccountID, app fanout.ID, f fanout.Filter, wanted fanout.Search, c fanout.Cursor[fanout.ID]) (page fanout.Page[fanout.Found], scanned fanout.Scanned, err error)
	Summary(ctx context.Context, a AccountID, app, message fanout.ID) (fanout.Summary, error)
	Destinations(ctx context.Context, a AccountID, app, message fanout.ID, c fanout.Cursor[fanout.ID]) (fanout.Page[fanout.Progress], error)
	DestinationsAndSkipped(ctx context.Context, a AccountID, app, message fanout.ID, c fanout.Cursor[fanout.ID]) (fanout.Page[fanout.Progress], error)

	Attempt(ctx context.Context, a AccountID, app, message, id fanout.ID) (fanout.Attempt, error)
	AttemptsOfMessage(ctx context.Context, a AccountID, app, message fanout.ID, f fanout.Filter, c fanout.Cursor[fanout.ID]) (fanout.Page[fanout.Attempt], error)
	AttemptsOfEndpoint(ctx context.Context, a AccountID, app, endpoint fanout.ID, f fanout.Filter, c fanout.Cursor[fanout.ID]) (fanout.Page[fanout.Attempt], error)
	Stats(ctx context.Context, a AccountID, app, endpoint fanout.ID, since, until time.Time) (fanout.Stats, error)

	ExpungePayload(ctx context.Context, a AccountID, app, message fanout.ID) error
	ExpungeResponse(ctx context.Context, a AccountID, app, message, attempt fanout.ID) error
}

// Tasks starts and finds the jobs that resend messages to an endpoint, or expunge an application's.
//
// [github.com/harepost/harepost/engine/internal/operations/jobs.Tasks] documents its methods:
//   - Start, Count, Get, List
type Tasks struct{ taskMethods }

type taskMethods interface {
	Start(ctx context.Context, a AccountID, sel fanout.Selection) (Job, error)
	Count(a AccountID, sel fanout.Selection, from DeliveryID) (fanout.Count, error)
	Get(a AccountID, app, id fanout.ID) (Job, error)
	List(a AccountID, app fanout.ID, match func(*Job) bool, c fanout.Cursor[fanout.ID]) fanout.Page[Job]
}

// Queues manages named queues. A send joins one with Params.Queue.
//
// [github.com/harepost/harepost/engine/internal/objects/queues.Service] documents its methods:
//   - Get, List, Change, Delete
type Queues struct{ queueMethods }

type queueMethods interface {
	Get(a AccountID, name string) (Queue, error)
	List(a AccountID) ([]Queue, error)
	Change(ctx context.Context, a AccountID, name string, c QueueChange, upsert bool) (_ Queue, created bool, err error)
	Delete(ctx context.Context, a AccountID, name string, cancel bool) (canceled int64, err error)
}

// Schedules stores schedules, whose runs become deliveries at the times of a cron expression.
//
// [github.com/harepost/harepost/engine/internal/operations/schedules.Service] documents its methods:
//   - NewID, Get, List, Matching, Update, SetPaused, RunNow, Delete
type Schedules struct {
	scheduleMethods
}

type scheduleMethods interface {
	NewID() string
	Get(ctx context.Context, a AccountID, id string, o ScheduleReadOptions) (Schedule, error)
	List(ctx context.Context, a AccountID, after string, limit int, o ScheduleReadOptions) (list []Schedule, next string, err error)
	Matching(a AccountID, c *Change) (n int, first string, err error)
	Update(ctx context.Context, a AccountID, id string, upsert bool, change func(*ScheduleSettings) error) (_ Schedule, created bool, err error)
	SetPaused(ctx context.Context, a AccountID, id string, paused bool) (Schedule, error)
	RunNow(ctx context.Context, a AccountID, id string) (made DeliveryID, err error)
	Delete(ctx context.Context, a AccountID, id string) error
}

// Receivers manages stored credentials and signature formats, previews scripts and filters, and shows
// the order of an endpoint.
//
// [github.com/harepost/harepost/engine/internal/operations/receivers.Service] documents its methods:
//   - Credential, Credentials, PutCredential, DeleteCredential, Certificates
//   - SignatureFormat, SetSignatureFormat, DeleteSignatureFormat, SetFormatSecret
//   - Sample, FilterEvent, TryScript, CheckScript
//   - Order, Skip
type Receivers struct {
	receiverMethods
}

type receiverMethods interface {
	Credential(a AccountID, name string) (StoredCredential, error)
	Credentials(a AccountID, c fanout.Cursor[string]) (fanout.Page[StoredCredential], error)
	PutCredential(ctx context.Context, a AccountID, name string, c Credential) (_ StoredCredential, created bool, err error)
	DeleteCredential(ctx context.Context, a AccountID, name string) error
	Certificates(a AccountID, before time.Time, limit int) (first []Certificate, total int, err error)

	SignatureFormat(a AccountID) (*StoredSignatureFormat, error)
	SetSignatureFormat(ctx context.Context, a AccountID, f SignatureFormat, secret *SecretChange) (*StoredSignatureFormat, error)
	DeleteSignatureFormat(ctx context.Context, a AccountID) error
	SetFormatSecret(ctx context.Context, a AccountID, app fanout.ID, ref string, secret SecretChange) error

	Sample(ctx context.Context, a AccountID, app fanout.ID, ref string) (fanout.Message, error)
	FilterEvent(m *fanout.Message) *FilterEvent
	TryScript(ctx context.Context, a AccountID, ep *fanout.Endpoint, code *Script, m *fanout.Message) (ScriptOutput, error)
	CheckScript(ctx context.Context, app fanout.ID, code string) error

	Order(a AccountID, endpoint fanout.ID) (EndpointOrder, error)
	Skip(ctx context.Context, a AccountID, ep *fanout.Endpoint, message fanout.ID) error
}

// Objects reads and changes the objects of a kind that needs no service of its own.
//
// [github.com/harepost/harepost/engine/internal/objects/catalog.Objects] documents its methods:
//   - Get, List, Update, Delete
type Objects[T any] struct{ objectMethods[T] }

type objectMethods[T any] interface {
	Get(a AccountID, id string) (T, error)
	List(a AccountID, c fanout.Cursor[string], keep func(*T) bool) (fanout.Page[T], error)
	Update(ctx context.Context, a AccountID, id string, upsert bool, change func(v *T, now time.Time) error) (_ T, created bool, err error)
	Delete(ctx context.Context, a AccountID, id string) error
}

func objectsOf[T any](e *Engine, kind *record.Kind[T]) Objects[T] {
	return Objects[T]{catalog.ObjectsOf(e.catalog, kind)}
}
