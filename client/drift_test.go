package client_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"path"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/test/expected"
	"github.com/harepost/harepost/test/must"
)

// copies lists the client's types for each schema of each OpenAPI document. Several types can share one schema's fields.
var copies = map[string]map[string][]any{
	"../api/openapi.json": {
		"Account": {client.Account{}}, "AccountChange": {client.AccountChange{}}, "NamedAccount": {client.AccountName{}},
		"AccountPage": {client.AccountPage{}}, "NewAccount": {client.NewAccount{}}, "Rotation": {client.Rotation{}},
		"AuditChange": {client.AuditChange{}}, "AuditEntry": {client.AuditEntry{}}, "AuditName": {client.AuditName{}}, "AuditPage": {client.AuditPage{}},
		"Callback": {client.Callback{}}, "CallbackBody": {client.CallbackBody{}}, "CallbackDelivery": {client.CallbackDelivery{}},
		"CallbackResponse": {client.CallbackResponse{}}, "DeliveryCallback": {client.DeliveryCallback{}},
		"ClusterNode": {client.ClusterNode{}}, "ClusterStatus": {client.ClusterStatus{}},
		"Condition": {client.Condition{}}, "Conditions": {client.ConditionList{}},
		"Certificate": {client.Certificate{}}, "Credential": {client.Credential{}}, "CredentialPage": {client.CredentialPage{}},
		"CredentialRequest": {client.CredentialSpec{}}, "OAuthRequest": {client.OAuthSpec{}}, "ExpiringCertificates": {client.ExpiryList{}},
		"Attempt": {client.Attempt{}}, "Delivery": {client.Delivery{}}, "DeliveryItem": {client.Summary{}}, "DeliveryPage": {client.Page{}},
		"Timing": {client.Timing{}}, "Send": {client.Send{}}, "Policy": {client.Policy{}}, "Receipt": {client.Receipt{}}, "Change": {client.Change{}},
		"DefaultPolicy": {client.DefaultPolicy{}}, "Customer": {client.Customer{}},
		"Destination": {client.Destination{}}, "DestinationBehind": {client.DestinationBehind{}}, "DestinationChange": {client.DestinationChange{}},
		"DestinationError": {client.DestinationError{}}, "DestinationPage": {client.DestinationPage{}}, "DestinationURLs": {client.DestinationURLs{}},
		"Domain": {client.Domain{}}, "Record": {client.Record{}},
		"Filter": {client.Filter{}}, "Job": {client.Job{}}, "JobAttempts": {client.JobAttempts{}}, "JobResend": {client.JobResend{}},
		"Key": {client.Key{}}, "KeyRequest": {client.KeyOptions{}}, "NewKey": {client.NewKey{}}, "NewOperatorToken": {client.NewOperatorToken{}},
		"QStashKeys": {client.QStashKeys{}}, "Queue": {client.Queue{}}, "QueueChange": {client.QueueChange{}},
		"Schedule": {client.Schedule{}}, "SchedulePage": {client.SchedulePage{}}, "SchedulePreview": {client.SchedulePreview{}},
		"ScheduleRequest": {client.ScheduleSpec{}}, "ScheduleRun": {client.ScheduleRun{}}, "ScheduleTime": {client.ScheduleTime{}},
		"NodeScrub": {client.NodeScrub{}}, "Scrub": {client.Scrub{}}, "SearchHit": {client.SearchHit{}}, "SearchResult": {client.SearchResult{}},
		"SignatureFormat": {client.SignatureFormat{}}, "SignatureFormatRequest": {client.SignatureFormatSpec{}},
		"RefusedPage": {client.RefusedPage{}}, "RefusedRequest": {client.RefusedRequest{}}, "Source": {client.Source{}},
		"Stats": {client.Stats{}}, "StatsBucket": {client.StatsBucket{}}, "StatsTotals": {client.StatsCounts{}}, "SvixToken": {client.SvixToken{}},
		"FailingEndpoint": {client.FailingEndpoint{}}, "FailureCause": {client.FailureCause{}}, "TopApplication": {client.TopApplication{}},
		"NamedApplication": {client.ApplicationName{}}, "NamedEndpoint": {client.EndpointName{}},
	},
	"../api/internal/svix/openapi.json": {
		"App": {client.App{}}, "AppChange": {client.AppChange{}}, "PortalAccess": {client.PortalLink{}}, "PortalAccessIn": {client.PortalOptions{}},
		"Endpoint": {client.Endpoint{}}, "EndpointIn": {client.Endpoint{}, client.EndpointOptions{}}, "EndpointPatch": {client.EndpointChange{}},
		"EndpointHealth": {client.EndpointHealth{}}, "EventType": {client.EventType{}},
		"Inbox": {client.Inbox{}}, "InboxPatch": {client.InboxChange{}}, "InboxRequest": {client.InboxRequest{}},
		"Message": {client.Message{}}, "MessageIn": {client.NewMessage{}}, "Attempt": {client.MessageAttempt{}},
		"PollPage": {client.PollPage{}}, "PolledMessage": {client.PolledMessage{}},
	},
}

// The client declares the server's objects again, so the two can drift apart. The expected file lists the fields that
// only one side has. When a new field of the server appears there, add it to the client, unless no program needs it.
func TestTypesDifferFromOpenAPIAsExpected(t *testing.T) {
	var lines []string
	for file, types := range copies {
		var document struct {
			Components struct{ Schemas map[string]schema }
		}
		text, err := os.ReadFile(file)
		must.NoError(t, err)
		must.NoError(t, json.Unmarshal(text, &document))
		for name, values := range types {
			ofServer := document.Components.Schemas[name].fields(document.Components.Schemas)
			if len(ofServer) == 0 {
				t.Errorf("%s has no object %s", file, name)
			}
			var ofClient []string
			for _, v := range values {
				ofClient = append(ofClient, fieldsOf(reflect.TypeOf(v))...)
			}
			subject := fmt.Sprintf("%T as %s", values[0], name)
			for _, field := range lacking(ofServer, ofClient) {
				lines = append(lines, subject+": only the server has "+field+"\n")
			}
			for _, field := range lacking(ofClient, ofServer) {
				lines = append(lines, subject+": only the client has "+field+"\n")
			}
		}
	}
	slices.Sort(lines)
	expected.File(t, "differences.txt", strings.Join(slices.Compact(lines), ""))
}

type schema struct {
	Ref                 string `json:"$ref"`
	Properties          map[string]json.RawMessage
	AllOf, AnyOf, OneOf []schema
}

func (s schema) fields(all map[string]schema) (names []string) {
	if s.Ref != "" {
		names = all[path.Base(s.Ref)].fields(all)
	}
	for name := range s.Properties {
		names = append(names, name)
	}
	for _, part := range slices.Concat(s.AllOf, s.AnyOf, s.OneOf) {
		names = append(names, part.fields(all)...)
	}
	return names
}

// fieldsOf returns the JSON names of a struct's fields, and the Go names of those that have none.
func fieldsOf(t reflect.Type) (names []string) {
	for _, field := range reflect.VisibleFields(t) {
		name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		if field.IsExported() && !field.Anonymous && name != "-" {
			names = append(names, cmp.Or(name, field.Name))
		}
	}
	return names
}

// lacking returns the names that others lacks. A type that encodes itself has Go's spelling of its names.
func lacking(names, others []string) []string {
	plain := func(name string) string { return strings.ToLower(strings.ReplaceAll(name, "_", "")) }
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		return slices.ContainsFunc(others, func(other string) bool { return plain(other) == plain(name) })
	})
}
