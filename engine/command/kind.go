package command

// Kind is the type of a command.
type Kind uint8

// The kinds. Their numbers are part of the log's format.
const (
	KindAccept        Kind = 1 // a send became a delivery
	KindAttempt       Kind = 2 // an attempt of a delivery ended
	KindCreateAccount Kind = 3
	KindCreateKey     Kind = 4
	KindRevokeKey     Kind = 5
	KindPutDomain     Kind = 6 // a domain was added or verified
	KindDeleteDomain  Kind = 7
	KindRetain        Kind = 8 // drop expired data

	KindControl Kind = 9  // replay, cancel or purge deliveries
	KindPutJob  Kind = 10 // a job was created, counted or cancelled

	KindPutAccount    Kind = 14 // an account's own settings and secrets changed
	KindTouchKeys     Kind = 15 // when keys were last used
	KindDeleteAccount Kind = 16
	KindSweepAccount  Kind = 17 // drop part of a deleted account's data

	KindTrim       Kind = 18 // drop finished deliveries to free space
	KindDropBodies Kind = 19 // drop the bodies of delivered and cancelled deliveries
	KindKeyIndex   Kind = 69 // maintain the index of idempotency keys
	KindEnded      Kind = 70 // close the period of an export

	KindExpunge     Kind = 35 // erase a payload or a response
	KindDropHistory Kind = 36 // drop old messages and attempts
	KindErase       Kind = 40 // expunge many messages of an application

	KindPutDataKey Kind = 20
	KindRecords    Kind = 30 // change applications, endpoints and other records

	KindMessage        Kind = 31 // a message became a delivery for each of its endpoints
	KindMessageAttempt Kind = 32 // an attempt ended that belongs in the history of a message
	KindResend         Kind = 33 // written only before protocol.Release0_3
	KindRedeliver      Kind = 38

	KindUseProtocol Kind = 37 // put a version of the commands into effect

	KindReleaseOrder Kind = 24 // unblock an ordering key whose dead letter was dropped
	KindPutLane      Kind = 21 // set the limits of a lane, or pause it
	KindUseQuota     Kind = 66 // count attempts against a lane's quota

	KindPutQueue    Kind = 64 // create a named queue, or change its settings
	KindDeleteQueue Kind = 65

	KindAmend Kind = 68 // change the time, target, headers or policy of deliveries

	kindAttached  Kind = 50 // another command with records; see AppendAttached
	kindCallbacks Kind = 62 // an attempt with its callbacks; see AppendCallbacks
)

// A batching says whether the state may apply a command in one batch with others.
type batching uint8

const (
	unknownKind batching = iota
	sharedBatch
	ownBatch // see OwnBatch
)

// kinds has a row for each kind that this program applies. Package state, which imports this one,
// has the function that applies it.
var kinds = [256]batching{
	KindAccept:        sharedBatch,
	KindAttempt:       sharedBatch,
	KindCreateAccount: ownBatch,
	KindCreateKey:     sharedBatch,
	KindRevokeKey:     sharedBatch,
	KindPutDomain:     sharedBatch,
	KindDeleteDomain:  sharedBatch,
	KindRetain:        ownBatch,
	KindControl:       ownBatch,
	KindPutJob:        sharedBatch,

	KindPutAccount:    sharedBatch,
	KindTouchKeys:     sharedBatch,
	KindDeleteAccount: ownBatch,
	KindSweepAccount:  ownBatch,

	KindTrim:       ownBatch,
	KindDropBodies: ownBatch,
	KindKeyIndex:   ownBatch,
	KindEnded:      ownBatch,

	KindExpunge:     ownBatch,
	KindDropHistory: ownBatch,
	KindErase:       ownBatch,

	KindPutDataKey: sharedBatch,
	KindRecords:    sharedBatch,

	KindMessage:        sharedBatch,
	KindMessageAttempt: sharedBatch,
	KindResend:         ownBatch,
	KindRedeliver:      ownBatch,

	KindUseProtocol: ownBatch,

	KindReleaseOrder: ownBatch,
	KindPutLane:      sharedBatch,
	KindUseQuota:     sharedBatch,
	KindPutQueue:     ownBatch,
	KindDeleteQueue:  sharedBatch,

	KindAmend: ownBatch,
}

// OwnBatch reports whether the state must apply commands of a kind in a batch of their own. These
// commands either read the writes of earlier commands, or create or delete accounts. The latter
// matters because the accounts of sends are checked before the rest of their batch is applied.
func OwnBatch(k Kind) bool { return kinds[k] == ownBatch }
