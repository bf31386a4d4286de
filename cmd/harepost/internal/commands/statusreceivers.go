package commands

import (
	"cmp"
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/engine/fanout"
)

// maxFindings is how many findings of one kind "harepost status" lists.
const maxFindings = 5

// acrossAccounts returns the parameter by which the operator asks for a list of all accounts, or "".
func (s *survey) acrossAccounts() string {
	if s.isOperator && s.accountID == "" {
		return "&account_id=all"
	}
	return ""
}

// commandFor returns a command that acts on an account.
func (s *survey) commandFor(accountID string, words ...string) string {
	if s.isOperator {
		words = append(words, "--account-id", cmp.Or(accountID, s.accountID))
	}
	return "harepost " + strings.Join(words, " ")
}

func (s *survey) checkEndpoints() error {
	var top client.Top[client.FailingEndpoint]
	if err := s.api.Get(s.ctx, "/v1/top/failing-endpoints?limit="+strconv.Itoa(client.MaxPage), &top); err != nil {
		return err
	}
	n := 0
	for _, e := range top.Data {
		text := " was disabled after failures"
		if e.FailingSince != nil {
			text = " has been failing since " + terminal.MomentText(e.FailingSince, s.now)
		} else if e.State != "disabled" {
			continue
		}
		if e.Cause != nil {
			text += ": " + e.Cause.Text
		}
		if e.Waiting > 0 {
			text += "; " + terminal.Plural(e.Waiting, "message waits", "messages wait")
		}
		s.reported["flow:"+e.Endpoint.ID] = true
		if n++; n <= maxFindings {
			app := terminal.Word(cmp.Or(e.Application.UID, e.Application.ID))
			s.addWarning("endpoint", s.commandFor(e.Account.ID, "endpoints get", app, e.Endpoint.ID), "%s: %s%s", e.Application.Name, e.Endpoint.URL, text)
		}
	}
	if n > maxFindings {
		s.addWarning("endpoint", s.listDestinations("failing"), "%s are failing or disabled", countOfMore(n, n == client.MaxPage, "endpoints"))
	}
	return nil
}

// listDestinations returns the command that lists the destinations in a state.
func (s *survey) listDestinations(state string) string {
	if s.acrossAccounts() != "" {
		return "harepost destinations list --all-accounts --state " + state
	}
	return s.commandFor("", "destinations list --state", state)
}

// countOfMore sums up n findings, of which only some are listed.
func countOfMore(n int, isPartial bool, things string) string {
	if isPartial {
		return "in all, at least " + terminal.CountText(int64(n)) + " " + things
	}
	return "in all, " + terminal.CountText(int64(n)) + " " + things
}

func (s *survey) checkDestinations() error {
	for _, kind := range []struct{ state, one, many string }{
		{"paused", "is paused", "are paused"},
		{"breaker", "has an open breaker", "have an open breaker"},
		{"failing", "is failing", "are failing"},
		{"behind", "falls behind at its concurrency limit", "fall behind"},
	} {
		var page struct {
			Data []struct {
				client.Destination
				AccountID string `json:"account_id"`
			}
		}
		if err := s.api.Get(s.ctx, "/v1/destinations?sort=pending&state="+kind.state+"&limit="+strconv.Itoa(client.MaxPage)+s.acrossAccounts(), &page); err != nil {
			if kind.state == "behind" && errors.Is(err, client.ErrInvalid) { // new in 0.3.0
				return nil
			}
			return err
		}
		n := 0
		for _, d := range page.Data {
			name, key := d.Destination.Destination, d.Destination.Destination
			if !strings.HasPrefix(name, "flow:"+string(fanout.EndpointPrefix)) { // other names recur in other accounts
				key = d.AccountID + name
			} else if kind.state == "failing" && d.EndpointState != "" && d.EndpointState != "failing" { // only some of its messages fail
				continue
			}
			if s.reported[key] && kind.state != "paused" || kind.state == "failing" && isPassingFailure(&d.Destination, s.now) {
				continue
			}
			s.reported[key] = true
			if n++; n > maxFindings {
				continue
			}
			text := name + " " + kind.one
			if d.Customer != nil {
				text = d.Customer.Application.Name + ": " + d.Customer.Endpoint.URL + " " + kind.one
			}
			if e := d.LastError; e != nil && d.FailingSince != nil {
				text += ": " + terminal.CauseText(e.Code, *cmp.Or(e.HTTPStatus, new(0)))
			}
			if d.Pending > 0 {
				text += "; " + terminal.Plural(d.Pending, "delivery waits", "deliveries wait")
			}
			s.addWarning("destination", s.commandFor(d.AccountID, "destinations get", terminal.Word(name)), "%s", text)
		}
		if n > maxFindings {
			s.addWarning("destination", s.listDestinations(kind.state), "%s %s", countOfMore(n, len(page.Data) == client.MaxPage, "destinations"), kind.many)
		}
	}
	return nil
}

// isPassingFailure reports whether a destination has had successes in the last minute, and has failed
// for less than that. A busy receiver fails single attempts. The console has the same rule.
func isPassingFailure(d *client.Destination, now time.Time) bool {
	return d.SuccessRatio != nil && *d.SuccessRatio > 0 && d.FailingSince != nil && now.Sub(*d.FailingSince) < time.Minute
}

// checkDeadLetters counts the newest page of dead letters.
func (s *survey) checkDeadLetters() error {
	var page struct {
		Data []struct {
			UpdatedAt time.Time `json:"updated_at"`
		}
		NextCursor *string `json:"next_cursor"`
	}
	if err := s.api.Get(s.ctx, "/v1/dead-letters?limit="+strconv.Itoa(client.MaxPage)+s.acrossAccounts(), &page); err != nil {
		return err
	}
	if len(page.Data) == 0 {
		if page.NextCursor != nil {
			s.Unchecked = append(s.Unchecked, "older dead letters")
		}
		return nil
	}
	count, command := terminal.Plural(len(page.Data), "dead letter", "dead letters"), s.commandFor("", "dead-letters list")
	if page.NextCursor != nil {
		count = "at least " + count
	}
	if s.acrossAccounts() != "" {
		command = "harepost dead-letters list --all-accounts"
	}
	var times []time.Time
	for _, d := range page.Data {
		times = append(times, d.UpdatedAt)
	}
	s.addWarning("dead_letters", command, "%s, the latest from %s", count, terminal.MomentText(new(slices.MaxFunc(times, time.Time.Compare)), s.now))
	return nil
}
