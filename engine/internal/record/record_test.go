package record

import (
	"bytes"
	"maps"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
)

var (
	early = time.Date(2026, 1, 2, 3, 4, 5, 678901000, time.UTC)
	late  = early.Add(time.Hour)

	sampleApp = fanout.App{
		ID: fanout.ID{1}, UID: "shop", Name: "Shop", Rate: 3, Metadata: map[string]string{"a": "b", "c": ""},
		CreatedAt: early, UpdatedAt: late, TokenGeneration: 4,
	}
	sampleEndpoint = fanout.Endpoint{
		ID: fanout.ID{2}, App: sampleApp.ID, UID: "erp", Description: "Orders", UserInfo: "u:p",
		Target:     delivery.Target{URL: "https://a.example/x", Scheme: "https", Host: "a.example", Port: 443, URI: "/x"},
		EventTypes: []string{"paid", "sent"}, Channels: []string{"eu"}, Headers: []delivery.Header{{Name: "A", Value: "b"}},
		Secrets: []account.Secret{{Text: "new", CreatedAt: late}, {Text: "old", CreatedAt: early, ExpiresAt: late}},
		Rate:    5, Version: 6, Metadata: map[string]string{"d": "e"}, Disabled: true, ByCustomer: true,
		CreatedAt: early, UpdatedAt: late, FailingSince: late.Add(time.Hour),
	}
	sampleType = fanout.EventType{
		Name: "paid", Description: "Paid", Schemas: []byte("{}"), FeatureFlag: "beta", Archived: true, Deprecated: true,
		CreatedAt: early, UpdatedAt: late,
	}
)

func encodeClear(ep *fanout.Endpoint) []byte {
	return EncodeEndpoint(ep, Private{Data: EncodeCredentials(ep)})
}

func decodeClear(value []byte) (fanout.Endpoint, error) {
	ep, private, err := DecodeEndpoint(value)
	if err == nil {
		err = DecodeCredentials(&ep, private.Data)
	}
	return ep, err
}

func roundTrip[T any](t *testing.T, want T, encode func(*T) []byte, decode func([]byte) (T, error)) {
	t.Helper()
	if got, err := decode(encode(&want)); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("decoded %+v, %v, want %+v", got, err, want)
	}
}

func TestEveryFieldRoundTrips(t *testing.T) {
	deleted := sampleEndpoint
	deleted.Deleted = true
	for _, sample := range []any{sampleApp, deleted, sampleType} {
		for field, value := range reflect.ValueOf(sample).Fields() {
			if value.IsZero() {
				t.Errorf("%T.%s is not in the sample: encode it and add it", sample, field.Name)
			}
		}
	}
	roundTrip(t, sampleApp, EncodeApp, DecodeApp)
	roundTrip(t, deleted, encodeClear, decodeClear)
	roundTrip(t, fanout.Endpoint{}, encodeClear, decodeClear)
	roundTrip(t, sampleType, EncodeEventType, DecodeEventType)
}

// records are the records of one account.
type records map[string][]byte

func (r records) get(key []byte) []byte { return r[string(key)] }

func (r records) consistent() bool {
	for key, value := range r {
		if Check([]byte(key), value, r.get) != nil {
			return false
		}
	}
	return true
}

// linkedRecords returns an application and an endpoint with their indexes.
func linkedRecords() records {
	return records{
		string(App.Key(sampleApp.ID)):                         EncodeApp(&sampleApp),
		string(AppUID.Named(sampleApp.UID)):                   sampleApp.ID[:],
		string(Endpoint.Key(sampleApp.ID, sampleEndpoint.ID)): encodeClear(&sampleEndpoint),
		string(EndpointApp.Key(sampleEndpoint.ID)):            sampleApp.ID[:],
		string(RateKey(sampleEndpoint.ID)):                    EncodeNumber(5),
	}
}

func allRecords() records {
	r := linkedRecords()
	maps.Copy(r, records{
		string(EventType.Named(sampleType.Name)): EncodeEventType(&sampleType),
		string(ResponseKey(early, [16]byte{})):   EncodeBlob(early, Private{Data: []byte("x")}),
		string(AccountOrg.Key()):                 fanout.DefaultOrg[:],
	})
	return r
}

func TestCheckFindsMissingAndMalformedRecords(t *testing.T) {
	all := allRecords()
	if !all.consistent() {
		t.Fatal("Check refuses sound records")
	}
	for key := range linkedRecords() {
		r := linkedRecords()
		if delete(r, key); r.consistent() {
			t.Errorf("the loss of %q is not found", key)
		}
	}
	for key, value := range all {
		longer := append(slices.Clone(value), 0)
		for n := range len(longer) + 1 {
			if n != len(value) && Check([]byte(key), longer[:n], all.get) == nil {
				t.Errorf("%q is accepted with %d instead of %d bytes", key, n, len(value))
			}
		}
	}
}

func TestRangeOfHighestIDEndsAtNextKind(t *testing.T) {
	_, upper := Endpoint.Range(fanout.ID(bytes.Repeat([]byte{0xff}, idBytes)))
	if string(upper) != "f" {
		t.Errorf("upper bound %q, want f", upper)
	}
}

func FuzzDecode(f *testing.F) {
	all := allRecords()
	for key, value := range all {
		f.Add([]byte(key), value)
	}
	f.Fuzz(func(t *testing.T, key, value []byte) {
		_ = Check(key, value, all.get) // must not panic
		if app, err := DecodeApp(value); err == nil {
			roundTrip(t, app, EncodeApp, DecodeApp)
		}
		if ep, err := decodeClear(value); err == nil {
			roundTrip(t, ep, encodeClear, decodeClear)
		}
		if eventType, err := DecodeEventType(value); err == nil {
			roundTrip(t, eventType, EncodeEventType, DecodeEventType)
		}
	})
}
