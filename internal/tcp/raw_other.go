//go:build !linux || portable

package tcp

// transfers is empty: Read and Write are the methods of net.TCPConn.
type transfers struct{}

func (*transfers) prepare() {}

// MaxBatchedBytes is 0, because this system batches no writes.
const MaxBatchedBytes = 0

// A Batcher does nothing on this system: every write is sent immediately.
type Batcher struct{}

// BatchResponse does nothing on this system.
func (*Conn) BatchResponse(*Batcher) {}

// BatchRequest does nothing on this system.
func (*Conn) BatchRequest(*Batcher) {}

// Withheld is always false on this system.
func (*Conn) Withheld() bool { return false }

// Flush does nothing on this system.
func (*Conn) Flush() {}
