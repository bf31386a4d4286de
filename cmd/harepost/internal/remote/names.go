package remote

import (
	"context"
	"errors"
	"fmt"

	"github.com/alecthomas/kong"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/resolve"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
)

// RunWithNames runs a command whose arguments may be names instead of ids.
func (k *AccountFlags) RunWithNames(sh *terminal.Shell, parsed *kong.Context, run func() error) error {
	k.hasSvixToken = k.HasSvixToken()
	return k.runResolved(sh, resolve.New(parsed.Selected(), k.get, k.getAsOperator), k.AccountFlag(), run)
}

// RunCopy is AroundRun for a pointer to a copy of a command that embeds k. A name has another id on each
// server, so each needs its own copy.
func (k *AccountFlags) RunCopy(sh *terminal.Shell, parsed *kong.Context, command any, run func() error) error {
	if err := k.selectAccount(parsed); err != nil {
		return err
	}
	k.hasSvixToken = k.HasSvixToken()
	return k.runResolved(sh, resolve.OfCopy(command, k.get, k.getAsOperator), k.AccountFlag(), run)
}

// get and getAsOperator make the resolver's own requests.
func (k *AccountFlags) get(ctx context.Context, path string, out any) error {
	plain := *k
	plain.names = nil
	return getter(plain.ProvideSession)(ctx, path, out)
}

func (k *AccountFlags) getAsOperator(ctx context.Context, path string, out any) error {
	plain := k.Operator()
	plain.names = nil
	return getter(plain.ProvideSession)(ctx, path, out)
}

// AroundRun implements cmdline.Wrapper.
func (o *AdminFlags) AroundRun(sh *terminal.Shell, parsed *kong.Context, run func() error) error {
	get := getter(o.ProvideSession) // bound to a copy, which has no resolver
	return o.runResolved(sh, resolve.New(parsed.Selected(), get, get), "", run)
}

// getter dials for each request, because an earlier one may have resolved the account.
func getter(dial func() (*Session, error)) resolve.Getter {
	return func(ctx context.Context, path string, out any) error {
		api, err := dial()
		if err != nil {
			return err
		}
		defer api.CloseIdleConnections()
		return api.Get(ctx, path, out)
	}
}

// runResolved resolves names, runs the command, and replaces its 404 by the value that is wrong.
func (c *Flags) runResolved(sh *terminal.Shell, names *resolve.Resolver, accountFlag string, run func() error) error {
	explain := func(err error) error {
		if miss, ok := errors.AsType[*resolve.Error](err); ok {
			miss.AccountFlag = accountFlag
			return exit.With(exit.NotFound, miss)
		}
		if errors.Is(err, resolve.ErrNoSearch) || exit.StatusOf(err) == exit.Usage {
			return exit.AsUsage(err)
		}
		return c.Explain(err)
	}
	warn := func(err error) { fmt.Fprintln(sh.Err, terminal.PrintableLines(explain(err).Error())) }
	if err := names.Prepare(sh.Ctx, warn); err != nil {
		return explain(err)
	}
	c.names = names
	err := run()
	if !errors.Is(err, client.ErrNotFound) {
		return err
	}
	cause := names.All(sh.Ctx)
	if _, isMiss := errors.AsType[*resolve.Error](cause); isMiss {
		return explain(cause)
	}
	if exit.StatusOf(cause) == exit.Usage { // the operator has listed all accounts
		return fmt.Errorf("%w (finding a name needs --account-id)", err)
	}
	if errors.Is(cause, client.ErrForbidden) {
		return fmt.Errorf("%w (give an id or uid: finding a name needs a key that may read)", err)
	}
	return err
}
