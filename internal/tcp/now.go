package tcp

// ErrWouldBlock is what a read that must not wait returns when there is nothing. It is
// a temporary net.Error, so that crypto/tls does not remember it.
var ErrWouldBlock error = wouldBlock{}

type wouldBlock struct{}

func (wouldBlock) Error() string   { return "tcp: nothing to read" }
func (wouldBlock) Timeout() bool   { return true }
func (wouldBlock) Temporary() bool { return true }
