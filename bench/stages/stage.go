package stages

// A Stage is a step in the processing of a delivery, or a kind of background work.
type Stage string

// The stages, in the order of [All].
const (
	ReadRequest Stage = "read request" // the connection: wait, read, parse HTTP
	Decode      Stage = "decode"       // route, authenticate, decode JSON, parse the target
	Accept      Stage = "accept"       // validate, encode the command, wait until it is durable
	Log         Stage = "log"          // queue, compress, write, sync
	Apply       Stage = "apply"        // write to the state and Pebble's memtable; wake the senders
	Answer      Stage = "answer"       // build and write the response
	Schedule    Stage = "schedule"     // lanes, turns, workers, their lock
	Outbound    Stage = "outbound"     // load, connection, head, write, wait, parse
	BatchWrite  Stage = "batch write"  // batched socket writes, of both responses and deliveries
	Record      Stage = "record"       // encode the attempt, queue it for the log
	Background  Stage = "background"   // flushes, compactions, maintenance loops
	Runtime     Stage = "runtime"      // Go's scheduler, netpoll, garbage collection
	Other       Stage = "other"        // matched by no rule
)

// All lists the stages in table order.
var All = []Stage{
	ReadRequest, Decode, Accept, Log, Apply, Answer, Schedule, Outbound, BatchWrite, Record, Background, Runtime, Other,
}
