// Package peerlink relays the traffic between the nodes of a test, so that the test can cut it without root.
// Cutting needs Linux.
package peerlink

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"sync"
	"testing"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/test/must"
)

// Links are the connections between the nodes of a cluster. Their methods are safe for concurrent use.
type Links struct {
	cut sync.Map // of the pairs of nodes whose connections from the first to the second lose all data
}

// Cut drops the data of the connections that one node has opened, or opens, to another.
func (l *Links) Cut(from, to *harness.Server) { l.cut.Store([2]*harness.Server{from, to}, true) }

// Mend lets new connections work again.
func (l *Links) Mend() { l.cut.Clear() }

func (l *Links) isCut(socket func() string, to *harness.Server) bool {
	for key := range l.cut.Range {
		if pair := key.([2]*harness.Server); pair[1] == to && hasSocket(pair[0], socket()) {
			return true
		}
	}
	return false
}

// Relay makes each node advertise a relay. The nodes must not have started.
func Relay(t *testing.T, nodes []*harness.Server) *Links {
	links := new(Links)
	for _, n := range nodes {
		ln, err := net.Listen("tcp", "127.0.0.1:0")
		must.NoError(t, err)
		t.Cleanup(func() { ln.Close() })
		n.Flags = append(n.Flags, "--cluster-advertise", ln.Addr().String())
		go func() {
			for in, err := ln.Accept(); err == nil; in, err = ln.Accept() {
				go links.relay(in, n)
			}
		}()
	}
	return links
}

// relay connects a peer with a node. It ends with the process of either.
func (l *Links) relay(in net.Conn, to *harness.Server) {
	out, err := net.Dial("tcp", to.Peer)
	if err != nil {
		in.Close()
		return
	}
	// On a busy machine the search is slow. Repeating it for each message would stall the links that are not cut.
	socket := sync.OnceValue(func() string { return dialingSocket(in) })
	pass := func(from, into net.Conn) {
		defer into.Close()
		buf, isCut := make([]byte, 32<<10), false
		for n, err := from.Read(buf); err == nil; n, err = from.Read(buf) {
			if isCut = isCut || l.isCut(socket, to); !isCut {
				_, _ = into.Write(buf[:n]) // the other direction notices the end
			}
		}
	}
	go pass(in, out)
	pass(out, in)
}

// dialingSocket returns the name in /proc of the other end of an accepted connection, or "" if that is closed.
func dialingSocket(accepted net.Conn) string {
	row := fmt.Sprintf(`0100007F:%04X 0100007F:%04X(?: +\S+){6} (\d+)`, accepted.RemoteAddr().(*net.TCPAddr).Port, accepted.LocalAddr().(*net.TCPAddr).Port)
	for range 3 { // a table that changes while it is read can lack a row
		table, _ := os.ReadFile("/proc/net/tcp")
		if inode := regexp.MustCompile(row).FindSubmatch(table); inode != nil {
			return "socket:[" + string(inode[1]) + "]"
		}
	}
	return ""
}

func hasSocket(n *harness.Server, socket string) bool {
	descriptors, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", n.Process.PID()))
	return slices.ContainsFunc(descriptors, func(name string) bool {
		link, err := os.Readlink(name)
		return err == nil && link == socket
	})
}
