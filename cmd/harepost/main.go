// Certificates with a negative serial number break RFC 5280, but OpenSSL accepts them and they exist.
//go:debug x509negativeserial=1

package main

import (
	"context"
	"os"

	"github.com/alecthomas/kong"

	"github.com/harepost/harepost/cmd/harepost/internal/cmdline"
	_ "github.com/harepost/harepost/cmd/harepost/internal/malloc" // limits the memory of Pebble's cache
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/internal/script"
	"github.com/harepost/harepost/internal/script/worker"
	"github.com/harepost/harepost/internal/timezone"
)

func main() {
	if len(os.Args) > 1 && os.Args[1] == script.WorkerCommand {
		os.Exit(worker.Main(os.Args[2:]))
	}
	timezone.SetLocal()
	ctx, stop := context.WithCancel(context.Background())
	sh := &terminal.Shell{Ctx: ctx, In: os.Stdin, Out: os.Stdout, Err: os.Stderr, Environ: os.Environ(), Signals: terminal.HandleSignals(stop)}
	status := run(sh, os.Args[1:])
	stop()
	os.Exit(status)
}

// run runs a command of the program and returns the exit status.
func run(sh *terminal.Shell, args []string) int {
	return cmdline.Run(sh, new(cli), args, kong.Description(description), cmdline.Overview(tasks, args),
		kong.PostBuild(describeBenchDefaults), skipOtherCommands(args))
}
