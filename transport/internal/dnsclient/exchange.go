package dnsclient

import (
	"context"
	"errors"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/miekg/dns"
)

// A query is a question, and the result of its last round trip.
type query struct {
	dns.Question
	id      uint16
	plain   bool          // without EDNS0
	timeout time.Duration // of a round trip

	response *dns.Msg // with errTruncated, the part that could be parsed
	err      error

	// outrun is set, and there is no result, if only the other query on a shared socket got a
	// response. Some firewalls let just one through, so it is asked again from a socket of its own.
	outrun bool
}

// newQuery returns a query for a name in canonical form.
func newQuery(name string, qtype uint16) *query {
	return &query{Question: dns.Question{Name: name, Qtype: qtype, Qclass: dns.ClassINET}, timeout: exchangeTimeout}
}

func (q *query) hasResult() bool { return q.response != nil || q.err != nil }

// message returns q as a message with a new random id.
func (q *query) message() *dns.Msg {
	m := new(dns.Msg).SetQuestion(q.Name, q.Qtype)
	q.id = m.Id
	if !q.plain {
		m.SetEdns0(udpAnswerBytes, false)
	}
	return m
}

// exchange queries one server over UDP with EDNS0, unless q has that result. It retries without
// EDNS0 if the server does not support it, and over TCP if the response is truncated.
func (c *Client) exchange(ctx context.Context, server string, q *query) {
	if !q.hasResult() {
		c.roundTrip(ctx, "udp", server, q)
	}
	if q.err == nil && (q.response.Rcode == dns.RcodeFormatError || q.response.Rcode == dns.RcodeNotImplemented) {
		q.plain = true
		c.roundTrip(ctx, "udp", server, q)
	}
	if errors.Is(q.err, errTruncated) || q.err == nil && q.response.Truncated {
		c.roundTrip(ctx, "tcp", server, q)
	}
}

// roundTrip sends queries from a new socket, hence a random port, and sets their results.
func (c *Client) roundTrip(ctx context.Context, network, server string, queries ...*query) {
	for _, q := range queries {
		q.response, q.err = nil, nil
	}
	err := c.converse(ctx, network, server, queries)
	answered := slices.ContainsFunc(queries, (*query).hasResult)
	for _, q := range queries {
		switch {
		case q.hasResult():
		case answered:
			q.outrun = true
		default:
			q.err = err
		}
	}
}

// converse waits for a response with the id and the question of each query. Stray and forged packets
// are ignored.
func (c *Client) converse(ctx context.Context, network, server string, queries []*query) error {
	ctx, cancel := context.WithTimeout(ctx, queries[0].timeout)
	defer cancel()
	raw, err := c.Dialer.DialContext(ctx, network, server)
	if err != nil {
		return err
	}
	defer raw.Close()
	defer context.AfterFunc(ctx, func() { raw.SetDeadline(time.Unix(1, 0)) })()
	conn := &dns.Conn{Conn: raw, UDPSize: udpAnswerBytes}
	for _, q := range queries {
		if err := conn.WriteMsg(q.message()); err != nil {
			return err
		}
	}
	missing := len(queries)
	for range maxStrayPackets + missing - 1 {
		msg, err := readMessage(conn)
		var netErr net.Error
		switch i := slices.IndexFunc(queries, func(q *query) bool { return q.isAnsweredBy(msg) }); {
		case i >= 0:
			queries[i].response, queries[i].err = msg, err
			missing--
			if missing == 0 {
				return nil
			}
			raw.SetReadDeadline(time.Now().Add(pairWait))
		case errors.As(err, &netErr), err != nil && network == "tcp":
			return err
		}
	}
	return errAnswerMalformed
}

// readMessage reads one message. With errTruncated it also returns the part that it could parse.
func readMessage(conn *dns.Conn) (*dns.Msg, error) {
	var header dns.Header
	packet, err := conn.ReadMsgHeader(&header)
	if err != nil {
		return nil, err
	}
	msg := new(dns.Msg)
	if err := msg.Unpack(packet); err != nil || len(msg.Answer) < int(header.Ancount) {
		return msg, errTruncated
	}
	return msg, nil
}

// isAnsweredBy reports whether msg is the first response to q. Names are compared case-insensitively,
// because servers may change the case.
func (q *query) isAnsweredBy(msg *dns.Msg) bool {
	if msg == nil || q.hasResult() || !msg.Response || msg.Id != q.id || msg.Opcode != dns.OpcodeQuery {
		return false
	}
	if len(msg.Question) != 1 {
		// Some servers leave the question out of an error.
		return len(msg.Question) == 0 && msg.Rcode != dns.RcodeSuccess && msg.Rcode != dns.RcodeNameError
	}
	asked := msg.Question[0]
	return asked.Qtype == q.Qtype && asked.Qclass == q.Qclass && strings.EqualFold(asked.Name, q.Name)
}
