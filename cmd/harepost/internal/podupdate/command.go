package podupdate

import (
	"fmt"
	"log/slog"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/flagvalue"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
)

// Cmd implements "harepost cluster update-pods".
type Cmd struct {
	StatefulSet       string        `arg:"" name:"statefulset" help:"The cluster's StatefulSet, in this pod's namespace."`
	Addr              string        `default:":8080" help:"Address for /readyz, which responds with 200 while all pods are updated and ready."`
	Interval          time.Duration `default:"2s" help:"Time between two looks at the StatefulSet."`
	ServiceAccountDir string        `default:"/var/run/secrets/kubernetes.io/serviceaccount" help:"Directory with the service account's token, ca.crt and namespace."`
}

// Help returns the text that kong shows below the usage line.
func (c *Cmd) Help() string {
	return `The Helm chart and the plain manifests run this command in a pod of its own. It replaces outdated pods one at a time, and stops a running node only while all others are ready. Its log names the pod that an update is waiting for. It follows every change of the pod template, and must reach the Kubernetes API.

A running pod is replaced when the others have been ready for ten seconds, and the disruption budget allows it. A pod that cannot start is replaced without that wait, unless a pod is missing or an updated one cannot start either. If several pods run but never become ready, none is replaced: correct your values, and delete those pods.`
}

// Run updates pods until the command is interrupted.
func (c *Cmd) Run(sh *terminal.Shell) error {
	if c.Interval <= 0 {
		return exit.Usagef("--interval must be above 0, not %s", c.Interval)
	}
	api, err := newClient(c.ServiceAccountDir)
	if err != nil {
		return exit.With(exit.Usage, err)
	}
	defer api.http.CloseIdleConnections()
	ln, err := flagvalue.Listen(c.Addr)
	if err != nil {
		return fmt.Errorf("--addr: %w", err)
	}
	var state atomic.Value // the last step's description
	state.Store("starting")
	mux := http.NewServeMux()
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, _ *http.Request) {
		text := state.Load()
		if text != complete {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
		fmt.Fprintln(w, text)
	})
	srv := &http.Server{Handler: mux, ReadHeaderTimeout: requestTimeout}
	served := make(chan error, 1)
	go func() { served <- srv.Serve(ln) }()

	log := slog.New(slog.NewJSONHandler(sh.Err, nil)).With("statefulset", c.StatefulSet)
	for {
		text, err := step(sh.Ctx, api, c.StatefulSet, time.Now())
		level := slog.LevelInfo
		if err != nil {
			text, level = err.Error(), slog.LevelWarn
		}
		if state.Swap(text) != text && sh.Ctx.Err() == nil {
			log.Log(sh.Ctx, level, text)
		}
		select {
		case <-time.After(c.Interval):
		case err := <-served:
			return fmt.Errorf("serve /readyz: %w", err)
		case <-sh.Ctx.Done():
			srv.Close()
			<-served
			return nil
		}
	}
}
