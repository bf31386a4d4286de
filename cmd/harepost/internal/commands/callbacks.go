package commands

import (
	"errors"
	"fmt"
	"time"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/flagvalue"
	"github.com/harepost/harepost/cmd/harepost/internal/remote"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
)

// callbackFlags holds the flags of a send's two callbacks.
type callbackFlags struct {
	Callback        string          `name:"callback" placeholder:"URL" help:"Report the end of the delivery, with the response, to this URL."`
	EachAttempt     bool            `name:"callback-each-attempt" help:"Also report the attempts that are retried."`
	CallbackOptions callbackOptions `embed:"" prefix:"callback-" set:"callback=callback"`

	FailureCallback        string          `name:"failure-callback" placeholder:"URL" help:"Report to this URL if the delivery becomes a dead letter."`
	FailureCallbackOptions callbackOptions `embed:"" prefix:"failure-callback-" set:"callback=failure callback"`
}

type callbackOptions struct {
	Method      string        `name:"method" placeholder:"METHOD" help:"Method of the ${callback}. Default: POST."`
	Headers     []string      `name:"header" sep:"none" placeholder:"NAME:VALUE" help:"A header for the ${callback}, as with --header."`
	MaxAttempts int           `name:"max-attempts" placeholder:"N" help:"Maximum attempts of the ${callback}. Default: the account's policy."`
	Delay       time.Duration `name:"delay" placeholder:"DURATION" help:"Delay before the ${callback}."`
}

// addTo sets the callbacks of a send.
func (f *callbackFlags) addTo(sh *terminal.Shell, s *client.Send) (err error) {
	if s.Callback, err = f.CallbackOptions.build(sh, "--callback", f.Callback); err != nil {
		return err
	}
	if s.Callback != nil {
		s.Callback.EachAttempt = f.EachAttempt
	} else if f.EachAttempt {
		return errors.New("--callback-each-attempt requires --callback")
	}
	s.FailureCallback, err = f.FailureCallbackOptions.build(sh, "--failure-callback", f.FailureCallback)
	return err
}

// build returns the callback to the URL in a flag, or nil if that is empty.
func (o *callbackOptions) build(sh *terminal.Shell, flag, url string) (*client.Callback, error) {
	if url == "" {
		if o.Method != "" || len(o.Headers) > 0 || o.MaxAttempts != 0 || o.Delay != 0 {
			return nil, fmt.Errorf("the flags %s-* require %[1]s", flag)
		}
		return nil, nil
	}
	headers, err := flagvalue.ReadHeaders(sh, o.Headers)
	if err != nil {
		return nil, fmt.Errorf("%s-header: %w", flag, err)
	}
	c := &client.Callback{Target: url, Method: o.Method, Headers: headers, DelayMS: o.Delay.Milliseconds()}
	if o.MaxAttempts != 0 {
		c.Delivery = &client.Policy{MaxAttempts: o.MaxAttempts}
	}
	return c, nil
}

// printCallbacks prints the links between a delivery and its callbacks, and how the last of each stands.
func printCallbacks(sh *terminal.Shell, api *remote.Session, d *client.Delivery) {
	w, p := sh.Out, terminal.PainterFor(sh.Out)
	if d.CallbackOf != "" {
		fmt.Fprintf(w, "%s %s\n", p.Dim("callback of"), terminal.Printable(d.CallbackOf))
	}
	show := func(name string, c *client.DeliveryCallback) {
		if c == nil {
			return
		}
		fmt.Fprintf(w, "%s %s\n", p.Dim(name), terminal.Printable(c.Method+" "+c.Target))
		for i, report := range c.Deliveries {
			fmt.Fprintf(w, "  %s %s", p.Dim(fmt.Sprintf("attempt %d is reported by", report.Attempt)), terminal.Printable(report.QueueID))
			if i == len(c.Deliveries)-1 {
				var last client.Delivery
				if api.Get(sh.Ctx, deliveryRoute(report.QueueID).Path, &last) == nil { // it may be purged
					fmt.Fprint(w, "  ", p.Status(last.Status))
				}
			}
			fmt.Fprintln(w)
		}
	}
	show("callback", d.Callback)
	show("failure callback", d.FailureCallback)
}
