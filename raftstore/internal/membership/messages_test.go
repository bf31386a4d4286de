package membership

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/raftstore/internal/rafttest"
)

func TestFormRepeatsWhyJoinAddressIsUnreachable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		b := newNetwork(t).startNode(vfs.NewMem(), "n1", "a1", joining("secret", "a2", "a3"), func(o *MembershipOptions) {
			o.Logger = slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))
		})
		ctx, cancel := context.WithTimeout(t.Context(), 35*time.Second)
		defer cancel()
		if err := b.Form(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Fatal(err)
		}
		for _, address := range []string{"a2", "a3"} {
			if n := strings.Count(log.String(), `--cluster-addr" address=`+address+` error="connection refused"`); n != 4 {
				t.Errorf("%s is logged %d times in 35 s, want 4:\n%s", address, n, log.String())
			}
		}
	})
}

func TestDuplicateIDRefusalNamesHolder(t *testing.T) {
	for name, asked := range map[string]string{"by the holder": "a2", "by another node": "a1"} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newNetwork(t)
				n.startNode(vfs.NewMem(), "n1", "a1").member("c", 1, 10)
				greet(t, n.startNode(vfs.NewMem(), "n2", "a2", joining("", "a1")).member("c", 1, 10))
				err := n.startNode(vfs.NewMem(), "n2", "a9", joining("secret", asked)).Form(t.Context())
				rafttest.ErrorContains(t, err, ErrRefused, "node n2 is running at a2", "leave it running", "a9 has an empty directory", "--node-id")
			})
		})
	}
}
