package accounts

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/audit"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/internal/targeturl"
	"github.com/harepost/harepost/transport"
)

// Prefixes of the name and the value of the TXT record that proves ownership of a domain.
const (
	ChallengeLabel  = targeturl.ChallengeLabel
	ChallengePrefix = "harepost-verify="
)

// A DomainPendingError reports why a domain could not be verified yet.
type DomainPendingError struct {
	Domain account.Domain
	Detail string // the lookup's result or error
}

func (e *DomainPendingError) Error() string {
	return fmt.Sprintf("domain %s is pending: %s", e.Domain.Name, e.Detail)
}

// AddDomain adds a destination domain, given its normalized name. If the account already has the
// domain, AddDomain returns it and created is false.
func (s *Service) AddDomain(ctx context.Context, a account.ID, name string) (d account.Domain, created bool, err error) {
	fresh, err := account.NewDomain(rand.Reader, a, name, s.core.Timestamp())
	if err != nil {
		return account.Domain{}, false, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	term := s.core.Term()
	dir := s.core.State().Directory()
	if !dir.Has(a) {
		return account.Domain{}, false, core.ErrNotFound // deleted concurrently
	}
	if d, ok := dir.Domain(a, name); ok {
		return d, false, nil
	}
	if len(dir.Domains(a)) >= s.opts.DomainsPerAccount {
		return account.Domain{}, false, fmt.Errorf("%w: an account has at most %d domains", core.ErrTooMany, s.opts.DomainsPerAccount)
	}
	if err := s.core.ProposeChange(ctx, term, command.AppendPutDomain(nil, &fresh), audit.New(a, audit.DomainAdded, name, "")); err != nil {
		return account.Domain{}, false, err
	}
	return fresh, true, nil
}

// VerifyDomain marks a domain as verified if its TXT record exists. A verified domain is not
// checked again. The error is ErrNotFound, or a [*DomainPendingError] that describes the result of
// the lookup.
func (s *Service) VerifyDomain(ctx context.Context, a account.ID, name string) (account.Domain, error) {
	d, ok := s.core.State().Directory().Domain(a, name)
	if !ok {
		return account.Domain{}, core.ErrNotFound
	}
	if !d.VerifiedAt.IsZero() {
		return d, nil
	}
	if err := s.core.Lineage().Err(); err != nil {
		return account.Domain{}, err
	}
	// The lookup may be slow, so it runs without the lock.
	if detail := s.checkRecord(ctx, &d); detail != "" {
		return account.Domain{}, &DomainPendingError{Domain: d, Detail: detail}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	term := s.core.Term()
	current, ok := s.core.State().Directory().Domain(a, name)
	if !ok || current.Token != d.Token {
		return account.Domain{}, core.ErrNotFound // deleted meanwhile
	}
	if !current.VerifiedAt.IsZero() {
		return current, nil
	}
	current.VerifiedAt = s.core.Timestamp()
	if err := s.core.ProposeChange(ctx, term, command.AppendPutDomain(nil, &current), audit.New(a, audit.DomainVerified, name, "")); err != nil {
		return account.Domain{}, err
	}
	return current, nil
}

// checkRecord returns why a domain's TXT record is not as it must be and what to do, or "".
func (s *Service) checkRecord(ctx context.Context, d *account.Domain) (detail string) {
	name, value := ChallengeLabel+d.Name, ChallengePrefix+d.Token
	isRight := func(record string) bool { return strings.Trim(record, " \t\r\n\"'") == value } // some providers store the quotes
	records, err := s.opts.LookupTXT(ctx, name)
	lookup, _ := errors.AsType[*transport.LookupError](err)
	switch {
	case err != nil && (lookup == nil || !lookup.NotFound):
		return lookupDetail(d.Name, err)
	case slices.ContainsFunc(records, isRight):
		return ""
	}
	// A provider that takes names relative to its zone appends the zone to a full name. The zone
	// nearly always has two or three labels.
	labels := strings.Split(d.Name, ".")
	for n := 2; n <= min(3, len(labels)); n++ {
		zone := "." + strings.Join(labels[len(labels)-n:], ".")
		if misplaced, _ := s.opts.LookupTXT(ctx, name+zone); slices.ContainsFunc(misplaced, isRight) {
			return fmt.Sprintf("the record is at %s, because the DNS provider has appended the domain: change its name to %s", name+zone, strings.TrimSuffix(name, zone))
		}
	}
	if len(records) > 0 {
		return fmt.Sprintf("%s has a TXT record with another value: set it to %s, and wait until the old one has expired", name, value)
	}
	return fmt.Sprintf("%s has no TXT record yet; DNS changes can take a few minutes, so try again later. If the DNS provider appends %s to names, enter only %s",
		name, d.Name, strings.TrimSuffix(ChallengeLabel, "."))
}

// lookupDetail explains a failed lookup to the customer. It omits the name server's address, which
// would reveal the operator's network.
func lookupDetail(name string, err error) string {
	if lookup, ok := errors.AsType[*transport.LookupError](err); ok {
		err = lookup.Err
	}
	reason := err.Error()
	if network, ok := errors.AsType[net.Error](err); ok {
		reason = "no name server could be reached"
		if network.Timeout() {
			reason = "no name server answered in time"
		}
	}
	return fmt.Sprintf("looking up %s%s failed: %s; try again later", ChallengeLabel, name, reason)
}

// DeleteDomain removes a domain. Pending deliveries to it are rejected when their next attempt is
// due.
func (s *Service) DeleteDomain(ctx context.Context, a account.ID, name string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	term := s.core.Term()
	if _, ok := s.core.State().Directory().Domain(a, name); !ok {
		return core.ErrNotFound
	}
	return s.core.ProposeChange(ctx, term, command.AppendDeleteDomain(nil, a, name), audit.New(a, audit.DomainDeleted, name, ""))
}
