package command

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/stored/amend"
	"github.com/harepost/harepost/engine/job"
	"github.com/harepost/harepost/engine/lane"
)

// otherLayouts returns a command for each version or optional part that samples lacks.
func otherLayouts() map[string][]byte {
	trusted := account.Account{ID: 5, Name: "a", CreatedAt: when, RatePerMinute: 6, Trusted: true, Secrets: []account.Secret{{Text: "s", CreatedAt: when}}}
	withPolicy := trusted
	withPolicy.DefaultPolicy = new(sampleRecord().Policy)
	withPolicy.DefaultPolicy.RetryOn.Add(409)
	withPolicy.DefaultPolicy.Unnamed = delivery.FieldBaseDelay | delivery.FieldMaxDelay | delivery.FieldRetryAfter | delivery.CopiedTimeout
	withNamedFields := trusted
	withNamedFields.DefaultPolicy = new(delivery.ServerPolicy())
	withNamedFields.DefaultPolicy.MarkNamed(delivery.FieldMaxDelay)
	putJob := func(j job.Job) []byte {
		j.ID, j.Account, j.Status, j.RatePerSecond, j.Matched, j.Done, j.Skipped = 8, 5, job.Running, 1, 2, 3, 4
		j.After, j.CreatedAt, j.UpdatedAt = delivery.ID{9}, when, when.Add(time.Second)
		return AppendPutJob(nil, &j)
	}
	first := delivery.Filter{
		Status: delivery.Rejected, Dead: true, TargetPrefix: "a", Host: "b", Label: "c", IdempotencyKey: "d", Since: when, Until: when.Add(1),
	}
	extended := first
	extended.OrderingKey, extended.TargetContains, extended.Destination, extended.Cause, extended.ResponseStatus = "e", "f", "g", "h", "i"
	extended.Failed = true
	customer := extended
	customer.App, customer.Endpoint, customer.UpdatedSince, customer.FailedSince = [20]byte{1}, [20]byte{2}, when.Add(2), when.Add(3)
	customer.EventType, customer.Queue, customer.ScheduleID, customer.CallbackOf = "j", "k", "l", "m"
	return map[string][]byte{
		"account-trusted": AppendPutAccount(nil, &trusted),
		"account-named":   AppendPutAccount(nil, &withNamedFields),
		"account-policy":  AppendPutAccount(nil, &withPolicy),
		"key-options": AppendCreateKey(nil, &account.Key{
			Account: 5, ID: 6, CreatedAt: when, KeyOptions: account.KeyOptions{Name: "n", Scope: account.ScopeRead, NoPayloads: true, ExpiresAt: when},
		}),
		"job-first":    putJob(job.Job{Kind: job.Purge, Filter: first}),
		"job-extended": putJob(job.Job{Kind: job.Purge, Filter: extended}),
		"job-customer": putJob(job.Job{Kind: job.Purge, Filter: customer}),
		"job-tagged":   putJob(job.Job{Kind: job.Change, Filter: delivery.Filter{KeyID: 6}, Change: &amend.Change{Replay: true}}),
		"job-change":   putJob(job.Job{Kind: job.Change, Filter: first, Change: &amend.Change{NextAttemptAt: when}}),
		"job-resend": putJob(job.Job{Kind: job.Resend, Error: "e", Messages: &fanout.Selection{
			Kind: fanout.Attempted, App: fanout.ID{1}, Endpoint: fanout.ID{2}, Since: when, Until: when.Add(1), ByCustomer: true,
			EventTypes: []string{"a"}, Channel: "b", Tag: "c", Status: new(fanout.Success), StatusClass: new(500),
		}}),
		"message-received": AppendMessage(nil, &Message{Account: 5, ID: delivery.ID{6}, EventType: "a", Payload: []byte("x"), Received: true}),
		"message-polled": AppendMessage(nil, &Message{
			Account: 5, ID: delivery.ID{6}, EventType: "a", Payload: []byte("x"),
			Lineage: 7, Polled: []fanout.Placement{{Endpoint: fanout.ID{8}}, {Endpoint: fanout.ID{9}, Undecided: true}},
		}),
		"job-keep":     putJob(job.Job{Kind: job.Change, Filter: first, Change: &amend.Change{NextAttemptAt: when, KeepRetries: true}}),
		"amend-keep":   AppendAmend(nil, &Amend{Account: 5, At: 7, Amendments: []Amendment{{ID: delivery.ID{6}, Due: 7}}, KeepRetries: true}),
		"erase-no-job": AppendErase(nil, &Erase{Account: 5, At: 8, Messages: []delivery.ID{{6}}}),
		"control-ids":  AppendControl(nil, &Control{Kind: job.Purge, Account: 5, At: 7, IDs: []delivery.ID{{6}, {7}}}),
		"index-begin":  AppendKeyIndex(nil, &KeyIndex{Begin: true, From: delivery.ID{6}}),
		"accept-again": AppendAccept(nil, &Accept{Idempotent: true, Hash: [16]byte{5}, Replaces: &delivery.ID{6}, Record: []byte("r")}),
		"trim-keep":    AppendTrim(nil, &Trim{First: 5, Last: 5, Accepted: 7, KeepDead: true}),
		"queue-key":    AppendPutQueue(nil, &PutQueue{Account: 5, Name: "mail", At: 6, Change: lane.QueueChange{KeyID: 7}}),
	}
}

// One function encodes and decodes, so a round trip alone would not notice a changed layout.
func TestCommandsKeepTheirBytes(t *testing.T) {
	all := otherLayouts()
	for kind, b := range samples() {
		all[fmt.Sprintf("%02d", kind)] = b
	}
	got := ""
	for _, name := range slices.Sorted(maps.Keys(all)) {
		got += fmt.Sprintf("%s %x\n", name, all[name])
		if again, err := reencode(all[name]); err != nil || !bytes.Equal(again, all[name]) {
			t.Errorf("%s: %x became %x, %v", name, all[name], again, err)
		}
	}
	want, err := os.ReadFile("testdata/commands.hex")
	if got != strings.ReplaceAll(string(want), "\r", "") {
		t.Errorf("got\n%swant\n%s%v", got, want, err)
	}
}
