package transport

import (
	"cmp"
	"encoding/binary"
	"io"
	"net"
)

// The numbers of SOCKS5 (RFC 1928) and of its passwords (RFC 1929). The client of x/net is not used,
// because its errors do not tell a failure of the proxy from its verdict on a target.
const (
	socksVersion         = 5
	socksPasswordVersion = 1

	socksAnonymous = 0
	socksPassword  = 2
	socksNoMethod  = 0xff

	socksConnect = 1

	socksIPv4 = 1
	socksName = 3
	socksIPv6 = 4

	maxSOCKSBytes = 255 // of a user name, a password or a host name
)

var (
	faultSOCKSResponse    = proxyFailure("the egress proxy did not respond as a SOCKS5 proxy does")
	faultSOCKSCredentials = proxyFailure(wrongCredentials)
)

// socksVerdicts holds the meaning of the standard reply codes but 0, which is success.
var socksVerdicts = map[byte]proxyVerdict{
	1: {kind: proxyCannotConnect, status: "general SOCKS failure"},
	2: {kind: proxyRefuses, status: "not allowed by its rules"},
	3: {kind: proxyCannotConnect, status: "network unreachable"},
	4: {kind: proxyCannotConnect, status: "host unreachable"},
	5: {kind: proxyCannotConnect, status: "connection refused"},
	6: {kind: proxyTimesOut, status: "TTL expired"},
	7: {kind: proxyCannotConnect, status: "command not supported"},
	8: {kind: proxyCannotConnect, status: "address type not supported"},
}

// greet does what a new connection needs before tunnel: for SOCKS5, the choice of a method and the
// authentication. An error is a *fault.
func (d *proxyDialer) greet(c net.Conn) error {
	if !d.isSOCKS() {
		return nil
	}
	greeting := []byte{socksVersion, 1, socksAnonymous}
	if d.user != "" {
		greeting = []byte{socksVersion, 2, socksAnonymous, socksPassword}
	}
	var reply [2]byte
	switch err := askSOCKS(c, greeting, reply[:]); {
	case err != nil:
		return socksFault(err, faultProxyTimeout)
	case reply == [2]byte{socksVersion, socksAnonymous}:
		return nil
	case reply == [2]byte{socksVersion, socksNoMethod}:
		return faultSOCKSCredentials
	case reply != [2]byte{socksVersion, socksPassword}:
		return faultSOCKSResponse
	case d.user == "":
		return faultSOCKSCredentials
	}
	login := appendCounted(appendCounted([]byte{socksPasswordVersion}, d.user), d.password)
	if err := askSOCKS(c, login, reply[:]); err != nil {
		return socksFault(err, faultProxyTimeout)
	}
	if reply[1] != 0 { // servers disagree about the version in this reply
		return faultSOCKSCredentials
	}
	return nil
}

// tunnelBySOCKS is proxyDialer.tunnel for SOCKS5. The proxy has just responded to the greeting, so
// a timeout is the target's.
func tunnelBySOCKS(c net.Conn, host string, port uint16) error {
	request := []byte{socksVersion, socksConnect, 0}
	switch addr, literal := ParseLiteral(host); {
	case !literal:
		request = appendCounted(append(request, socksName), host)
	case addr.Is4():
		request = append(append(request, socksIPv4), addr.AsSlice()...)
	default:
		request = append(append(request, socksIPv6), addr.AsSlice()...)
	}
	// A reply has the version, the code, a reserved byte, and the proxy's own address and port.
	var reply [5 + maxSOCKSBytes + 2]byte
	if err := askSOCKS(c, binary.BigEndian.AppendUint16(request, port), reply[:2]); err != nil {
		return socksFault(err, faultTimeoutConnect)
	}
	if reply[0] != socksVersion {
		return faultSOCKSResponse
	}
	if reply[1] != 0 {
		verdict := cmp.Or(socksVerdicts[reply[1]], proxyVerdict{kind: proxyCannotConnect})
		return &verdict
	}
	if _, err := io.ReadFull(c, reply[2:5]); err != nil {
		return socksFault(err, faultProxyTimeout)
	}
	var addressBytes int // after the first, which is read
	switch reply[3] {
	case socksIPv4:
		addressBytes = net.IPv4len - 1
	case socksIPv6:
		addressBytes = net.IPv6len - 1
	case socksName:
		addressBytes = int(reply[4])
	default:
		return faultSOCKSResponse
	}
	if _, err := io.ReadFull(c, reply[5:5+addressBytes+2]); err != nil {
		return socksFault(err, faultProxyTimeout)
	}
	return nil
}

// askSOCKS sends request and fills reply.
func askSOCKS(c net.Conn, request, reply []byte) error {
	if _, err := c.Write(request); err != nil {
		return err
	}
	_, err := io.ReadFull(c, reply)
	return err
}

// appendCounted appends text, of at most maxSOCKSBytes, after its length.
func appendCounted(b []byte, text string) []byte {
	return append(append(b, byte(len(text))), text...)
}

// socksFault returns the fault for an error of the connection: late for a timeout.
func socksFault(err error, late *fault) *fault {
	if timedOut(err) {
		return late
	}
	return faultSOCKSResponse
}
