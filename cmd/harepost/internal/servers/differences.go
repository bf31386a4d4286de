package servers

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/remote"
	"github.com/harepost/harepost/cmd/harepost/internal/svixapi"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/internal/phrase"
)

// What "servers sync" does about a difference.
const (
	actionCreate = "create"
	actionChange = "change"
	actionKeep   = "keep"   // only the second server has it
	actionManual = "manual" // the user must act
)

// A difference is one setting of an account that the second server lacks, or has otherwise.
type difference struct {
	Account string `json:"account"`
	Setting string `json:"setting"`
	Action  string `json:"action"`
	Detail  string `json:"detail"` // has no secret
	Command string `json:"command,omitempty"`
	Done    bool   `json:"done"`
	Error   string `json:"error,omitempty"`

	apply  func(context.Context, *account) error // nil if nothing is written
	isLast bool                                  // needs all other changes of its account
}

// An accountPlan has the differences of one account, in the order in which they are applied.
type accountPlan struct {
	name      string
	to        *server
	secrets   accountSecrets
	overwrite bool
	overlap   time.Duration

	originalID  string
	id          string // on the second server; empty until it is created
	isNew       bool   // the second server has no account with the name
	differences []*difference
}

func (p *accountPlan) add(d *difference) *difference {
	d.Account, p.differences = p.name, append(p.differences, d)
	return d
}

func (p *accountPlan) write(exists bool, setting, detail string, apply func(context.Context, *account) error) *difference {
	action := actionCreate
	if exists && !p.isNew {
		action = actionChange
	}
	return p.add(&difference{Setting: setting, Action: action, Detail: detail, apply: apply})
}

func (p *accountPlan) keep(setting string) {
	p.add(&difference{Setting: setting, Action: actionKeep, Detail: "only on " + p.to.String()})
}

// manual adds a difference that the user resolves. command may be empty.
func (p *accountPlan) manual(setting, detail, command string) {
	p.add(&difference{Setting: setting, Action: actionManual, Detail: detail, Command: p.command(command)})
}

// command completes a command for the account on the second server.
func (p *accountPlan) command(words string) string {
	if words == "" {
		return ""
	}
	if !strings.HasPrefix(words, "accounts ") {
		words += " --account-id " + p.id
	}
	return "harepost " + words + " --url " + terminal.Word(p.to.String())
}

func (p *accountPlan) changeAccount(setting, detail string, change client.AccountChange) *difference {
	return p.write(true, setting, detail, func(ctx context.Context, _ *account) error {
		_, err := p.to.admin.ChangeAccount(ctx, p.id, change)
		return err
	})
}

// compareSettings lists the changes that give the copy the wanted settings.
// The trust comes first, because credentials need it.
func (p *accountPlan) compareSettings(want, has *accountSettings) error {
	p.originalID = want.AccountID
	switch {
	case p.isNew: // a server may trust its new accounts
		p.changeAccount("trust", fmt.Sprint(want.Trusted), client.AccountChange{Trusted: &want.Trusted})
	case want.Trusted && !has.Trusted:
		p.changeAccount("trust", "false -> true", client.AccountChange{Trusted: &want.Trusted})
	case !want.Trusted && has.Trusted:
		p.manual("trust", "withdrawing it cancels the pending deliveries to unverified hosts", "accounts set "+p.id+" --untrusted")
	}
	if was, is := rateLimitText(has.RateLimitPerMinute), rateLimitText(want.RateLimitPerMinute); was != is {
		p.changeAccount("rate limit", was+" -> "+is, client.AccountChange{RateLimitPerMinute: want.RateLimitPerMinute, DefaultRateLimit: want.RateLimitPerMinute == nil})
	}
	if want.signingSecret != has.signingSecret {
		detail := "the same as the original's"
		if !p.isNew {
			detail = "differs; the present one also signs for " + phrase.Duration(p.overlap)
		}
		p.write(true, "signing secret", detail, func(ctx context.Context, a *account) error {
			_, err := a.SetSigningSecret(ctx, want.signingSecret, p.overlap)
			return err
		})
	}
	p.comparePolicy(want.policy, has.policy)
	p.compareFormat(want.format, has.format)
	if err := p.compareCredentials(want, has); err != nil {
		return err
	}
	if !want.Trusted {
		p.compareDomains(want.domains, has.domains)
	}
	for name, t := range compared(p, "event type", want.eventTypes, has.eventTypes) {
		present, exists := has.eventTypes[name]
		if changes := describeChanges(present, t); !exists || changes != "" {
			p.write(exists, "event type "+name, describeIf(exists, changes), func(ctx context.Context, a *account) error {
				_, err := a.fanOut.Do(ctx, http.MethodPut, svixapi.EventTypePath(name), t, nil)
				return err
			})
		}
	}
	p.compareOperational(want.operational, has.operational)
	if want.Suspended != has.Suspended {
		p.changeAccount("suspension", fmt.Sprint(has.Suspended, " -> ", want.Suspended), client.AccountChange{Suspended: &want.Suspended})
	}
	if p.isNew {
		p.changeAccount("account", "new; `harepost keys create` gives it a key", client.AccountChange{Name: &want.Name}).isLast = true
	}
	return nil
}

func (p *accountPlan) compareFormat(want, has *client.SignatureFormat) {
	const setting = "signature format"
	if want == nil {
		if has != nil {
			p.keep(setting)
		}
		return
	}
	exists, has := has != nil, cmp.Or(has, new(client.SignatureFormat))
	spec := client.SignatureFormatSpec{SignatureLayout: want.SignatureLayout}
	changes := describeChanges(has.SignatureLayout, want.SignatureLayout)
	switch secret := p.secrets.SignatureSecret; {
	case !want.HasSecret && has.HasSecret:
		p.manual(setting, "only this copy has a secret of its own", "signature-format set --remove-secret")
	case want.HasSecret && !has.HasSecret && secret == "": // without it, the format would sign with the wrong one
		p.manual(setting, "the API hides its secret: add signature_secret to --secrets", "")
		return
	case want.HasSecret && secret != "" && (!has.HasSecret || p.overwrite):
		spec.Secret, spec.OverlapSeconds = &secret, new(int(p.overlap/time.Second))
		changes = strings.TrimPrefix(changes+", "+fromSecrets, ", ")
	}
	if changes != "" {
		p.write(exists, setting, describeIf(exists, changes), func(ctx context.Context, a *account) error {
			_, err := a.PutSignatureFormat(ctx, spec)
			return err
		})
	}
}

const fromSecrets = "the values of --secrets"

func (p *accountPlan) compareCredentials(want, has *accountSettings) error {
	for name := range p.secrets.Credentials {
		if _, ok := want.credentials[name]; !ok {
			return exit.Usagef("--secrets: the account %q has no credential %q", p.name, name)
		}
	}
	for name, c := range compared(p, "credential", want.credentials, has.credentials) {
		present, exists := has.credentials[name]
		given, isGiven := p.secrets.Credentials[name]
		changes := describeChanges(visiblePart(present), visiblePart(c))
		if changes == "" && (!isGiven || !p.overwrite) {
			continue
		}
		spec, lacks := given.fill(c)
		if len(lacks) > 0 {
			p.manual("credential "+name, describeIf(exists, changes)+"; the API hides values that it needs: add "+strings.Join(lacks, ", ")+" to --secrets", "")
			continue
		}
		p.write(exists, "credential "+name, describeIf(exists, cmp.Or(changes, fromSecrets)), func(ctx context.Context, a *account) error {
			_, err := a.PutCredential(ctx, name, spec)
			return err
		})
	}
	return nil
}

// visiblePart returns the fields of a credential that are the same in a copy.
func visiblePart(c client.Credential) map[string]any {
	part := map[string]any{"origins": c.Origins, "oauth": c.OAuth}
	if c.MTLS != nil {
		part["certificates"], part["ca"] = c.MTLS.Certificates, c.MTLS.CA
	}
	return part
}

// compareDomains adds the verified domains. Each server has a record of its own, which the user publishes.
func (p *accountPlan) compareDomains(want, has map[string]client.Domain) {
	for name, d := range compared(p, "domain", want, has) {
		present, exists := has[name]
		if d.VerifiedAt == nil || present.VerifiedAt != nil {
			continue
		}
		publish := func(r *client.Record) string {
			return fmt.Sprintf("publish the %s record %s with %s, beside the others", r.Type, r.Name, r.Value)
		}
		if exists {
			p.manual("domain "+name, publish(present.Record), "domains verify "+name)
			continue
		}
		added := p.add(&difference{Setting: "domain " + name, Action: actionManual, Detail: "this run adds it, and prints the DNS record to publish"})
		added.apply = func(ctx context.Context, a *account) error {
			d, err := a.AddDomain(ctx, name)
			if err == nil && d.Record != nil {
				added.Detail, added.Command = publish(d.Record), p.command("domains verify "+name)
			}
			return err
		}
	}
}

// compared yields the wanted objects by name, and marks the second server's other objects as kept.
func compared[T any](p *accountPlan, noun string, want, has map[string]T) iter.Seq2[string, T] {
	return func(yield func(string, T) bool) {
		for _, name := range namesOfBoth(want, has) {
			if object, ok := want[name]; !ok {
				p.keep(noun + " " + name)
			} else if !yield(name, object) {
				return
			}
		}
	}
}

func namesOfBoth[T any](a, b map[string]T) []string {
	names := slices.AppendSeq(slices.Collect(maps.Keys(a)), maps.Keys(b))
	slices.Sort(names)
	return slices.Compact(names)
}

// maxShownBytes bounds the values that a difference shows.
const maxShownBytes = 40

// describeChanges lists the JSON fields in which two objects differ, or returns "". It shows no nested
// object, where a URL or a header may hold a secret.
func describeChanges(was, is any) string {
	fieldsOf := func(object any) (fields map[string]json.RawMessage) {
		text, _ := json.Marshal(object) // the objects were decoded from JSON
		_ = json.Unmarshal(text, &fields)
		return fields
	}
	before, after := fieldsOf(was), fieldsOf(is)
	var changes []string
	for _, name := range namesOfBoth(before, after) {
		switch a, b := cmp.Or(string(before[name]), "none"), cmp.Or(string(after[name]), "none"); {
		case a == b:
		case max(len(a), len(b)) > maxShownBytes, strings.HasPrefix(a, "{"), strings.HasPrefix(b, "{"):
			changes = append(changes, name+" differs")
		case a == "none":
			changes = append(changes, name+" "+b)
		default:
			changes = append(changes, name+" "+a+" -> "+b)
		}
	}
	return strings.Join(changes, ", ")
}

// describeIf returns the changes of an object that exists.
func describeIf(exists bool, changes string) string {
	if exists {
		return cmp.Or(changes, "no visible difference")
	}
	return "new"
}

func rateLimitText(perMinute *int) string {
	switch {
	case perMinute == nil:
		return "default"
	case *perMinute == 0:
		return "no limit"
	}
	return fmt.Sprint(*perMinute, " a minute")
}

// comparePolicy writes the values of the first server's policy, so the second server keeps a policy of its own.
func (p *accountPlan) comparePolicy(want, has client.DefaultPolicy) {
	changes := describeChanges(has.Policy, want.Policy)
	if changes != "" && (want.Source == "account" || has.Source == "account") {
		p.write(true, "default policy", changes, func(ctx context.Context, a *account) error {
			return a.Call(ctx, http.MethodPatch, remote.At("/v1/default-policy"), want.Policy, nil)
		})
	}
}
