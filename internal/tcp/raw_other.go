//go:build !linux || portable

package tcp

// transfers is empty: Read and Write are the methods of net.TCPConn.
type transfers struct{}

func (*transfers) prepare() {}
