package server

import (
	"errors"
	"io"
	"net"
	"syscall"
	"testing"

	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/must"
)

func TestPortRefusesNewConnectionsAndServesThoseThatWait(t *testing.T) {
	var cfg Config
	cfg.Listen, cfg.InboxListen = "127.0.0.1:0", "127.0.0.1:0"
	ls, err := openListeners(cfg)
	must.NoError(t, err)
	defer ls.close()
	must.Equal(t, "the server's own ports", len(ls.own), 2)

	for _, ln := range ls.own {
		waiting, err := net.Dial("tcp", ln.Addr().String())
		must.NoError(t, err)
		defer waiting.Close()

		err = refuseNew(ln)
		if errors.Is(err, syscall.EPERM) || errors.Is(err, syscall.ENOPROTOOPT) {
			harnesstest.Missing(t, "this needs Linux 5.7: %v", err)
		}
		must.NoError(t, err)
		if _, err := net.Dial("tcp", ln.Addr().String()); !errors.Is(err, syscall.ECONNREFUSED) {
			t.Errorf("a new connection has got %v", err)
		}

		accepted, err := ln.Accept()
		must.NoError(t, err)
		_, err = io.WriteString(accepted, "served")
		must.NoError(t, errors.Join(err, accepted.Close()))
		response, err := io.ReadAll(waiting)
		must.NoError(t, err)
		must.Equal(t, "the response", string(response), "served")
	}
}
