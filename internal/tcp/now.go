package tcp

// ErrWouldBlock is returned by a non-blocking read that finds no data. It is a temporary net.Error,
// so that crypto/tls does not treat it as fatal.
var ErrWouldBlock error = wouldBlock{}

type wouldBlock struct{}

func (wouldBlock) Error() string   { return "tcp: nothing to read" }
func (wouldBlock) Timeout() bool   { return true }
func (wouldBlock) Temporary() bool { return true }
