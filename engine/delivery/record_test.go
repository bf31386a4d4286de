package delivery

import (
	"bytes"
	"reflect"
	"slices"
	"testing"

	"github.com/harepost/harepost/engine/internal/stored/wire"
)

func clientErrors(statuses ...int) (s ClientErrors) {
	for _, status := range statuses {
		s.Add(status)
	}
	return s
}

func TestClientErrorsIgnoresAlwaysRetriedStatuses(t *testing.T) {
	s := clientErrors(499, 409, 400, 409, 463, 464, 408, 429, 399, 500, 200, -1)
	if got, want := s.Append(nil), []int{400, 409, 463, 464, 499}; !slices.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
	if s := clientErrors(408, 429, 503); s != (ClientErrors{}) {
		t.Errorf("statuses that are retried in any case are in the set: %v", s.Append(nil))
	}
}

// A record is written in the oldest version that can hold it, for nodes of the last release.
func TestRecordVersionFollowsContent(t *testing.T) {
	base := Record{
		ID: MakeID(5<<16, 6), Account: 7, NotBefore: 5, Method: "POST",
		Target:     Target{Scheme: "https", Host: "a.example.com", Port: 443, URI: "/"},
		SkipFailed: true, OrderingKey: "customer-7", FlowKey: "shop",
	}
	for name, c := range map[string]struct {
		change  func(*Record)
		version byte
	}{
		"plain":                 {func(*Record) {}, 1},
		"sealed":                {func(r *Record) { r.Sealed, r.SealedHeaders = true, []byte("sealed") }, 2},
		"with retry_on":         {func(r *Record) { r.Policy.RetryOn = clientErrors(409, 423) }, 3},
		"sealed, with retry_on": {func(r *Record) { r.Sealed, r.Policy.RetryOn = true, clientErrors(499) }, 3},
		"with callbacks": {func(r *Record) {
			r.FailureCallback = &Callback{Method: "POST"}
			r.Callback = &Callback{
				Target: Target{"u", "http", "h", 80, "/"}, Method: "PUT", Headers: []Header{{"A", "b"}}, RetryDelay: "5", Delay: 6e6, EachAttempt: true,
				Policy: Policy{1, Fixed, NoJitter, 2e6, 3e6, 4e6, true, clientErrors(409), 0},
			}
		}, 3},
		"unnamed attempts": {func(r *Record) { r.Policy.Unnamed = FieldAttempts }, 1 | versionUnnamedAttempts},
		"unnamed timeout":  {func(r *Record) { r.Policy.Unnamed = FieldTimeout }, 1 | versionUnnamedTimeout},
		"unnamed in callbacks": {func(r *Record) {
			r.Callback, r.FailureCallback = &Callback{Policy: Policy{Unnamed: FieldAttempts}}, &Callback{Policy: Policy{Unnamed: FieldTimeout}}
		}, 3},
		"retry_on has 429 alone": {func(r *Record) { r.Policy.RetryOn = clientErrors(429) }, 1},
	} {
		t.Run(name, func(t *testing.T) {
			want := base
			c.change(&want)
			b := AppendRecord(nil, &want)
			if b[0] != c.version {
				t.Errorf("version %d, want %d", b[0], c.version)
			}
			got := Record{Policy: Policy{RetryOn: clientErrors(404), Unnamed: AdaptiveFields}} // left over from the record before
			w := Row{Record: b}
			if err := w.DecodeRecord(&got); err != nil || !reflect.DeepEqual(got, want) {
				t.Errorf("%v\n got %+v\nwant %+v", err, got, want)
			}
			for n := range len(b) {
				if w.Record = b[:n]; w.DecodeRecord(&got) == nil {
					t.Errorf("decodes though cut at %d of %d", n, len(b))
				}
			}
			if hash, err := ReadURLHash(b); err != nil || hash != want.Target.URLHash() {
				t.Errorf("URL hash %d, %v", hash, err)
			}
		})
	}
}

// paramsFixture is a sealed record of version 4, whose Params have the string "x" under tag 99.
const paramsFixture = "\x04\x10" + // version, flags
	"\x00\x00\x00\x00\x00\x05\x00\x00\x00\x00\x00\x00\x00\x00\x00\x06" + "\x00\x00\x00\x00\x00\x00\x00\x07" + // id, account
	"\x00\x00\x03GET\x00\x01h\x50\x01/\x00" + "\x01s" + // times, method, target, sealed headers
	"\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00" + // policy to body crc
	"\x00" + "\x03\x63\x01x" // parts, params

func TestRecordWithParamsHasVersion4(t *testing.T) {
	const tagged = "\x63\x01x"
	want := Record{
		ID: MakeID(5<<16, 6), Account: 7, NotBefore: 5, Method: "GET", Target: Target{Host: "h", Port: 80, URI: "/"},
		Sealed: true, SealedHeaders: []byte("s"),
	}
	b := appendRecord(nil, &want, []byte(tagged))
	if string(b) != paramsFixture || !HasParts(b) {
		t.Errorf("encoded as %q", b)
	}
	var got Record
	r := wire.NewReader(b)
	if rest := readRecord(&r, &got); string(rest) != tagged || len(r.Rest()) > 0 || !reflect.DeepEqual(got, want) {
		t.Errorf("decoded %+v with %q, %v", got, rest, r.Err())
	}
	if w := (Row{Record: b}); w.DecodeRecord(&got) == nil {
		t.Error("a parameter with an unknown tag is dropped without an error")
	}
}

func FuzzRecord(f *testing.F) {
	f.Add([]byte(paramsFixture))
	f.Add(AppendRecord(nil, &Record{Headers: []Header{{"A", "b"}}, Labels: []string{"l"}, FlowKey: "f", OrderingKey: "o"}))
	f.Add(AppendRecord(nil, &Record{Policy: Policy{RetryOn: clientErrors(409)}, Message: MessagePart{ID: ID{1}}}))
	f.Fuzz(func(t *testing.T, b []byte) {
		var rec Record
		_ = (&Row{Record: b}).DecodeRecord(&rec) // must not panic
		reencode := func(b []byte) ([]byte, error) {
			r := wire.NewReader(b)
			tagged := readRecord(&r, &rec)
			return appendRecord(nil, &rec, tagged), r.Err()
		}
		if once, err := reencode(b); err == nil {
			if twice, err := reencode(once); err != nil || !bytes.Equal(once, twice) {
				t.Errorf("encoded once %x, twice %x: %v", once, twice, err)
			}
		}
	})
}

// readAttemptOfLastRelease is ReadAttempt as it was before attempts had response headers.
func readAttemptOfLastRelease(r *wire.Reader) (number int, body []byte) {
	in := wire.NewReader(r.Bytes())
	number = in.Int(1 << 20)
	in.Byte()       // outcome
	in.Int(1 << 16) // status
	in.Varint()     // started
	in.Int(1 << 50) // latency
	in.Varint()     // ended
	in.Int(1 << 50) // next
	in.Bool()       // reused
	for range 4 {
		in.Int(1 << 50) // timing
	}
	_, _, _ = in.String(), in.String(), in.Bool()
	body = in.Bytes()
	if in.Err() != nil {
		r.Fail()
	}
	return number, body
}

func TestAttemptKeepsItsConnectionAndIsReadByLastRelease(t *testing.T) {
	plain := len(AppendAttempt(nil, &Attempt{Number: 1, Outcome: OutcomeDelivered}))
	f := func(a Attempt, extraBytes int) {
		t.Helper()
		a.Number, a.Outcome = 1, OutcomeDelivered
		b := AppendAttempt(nil, &a)
		r, old := wire.NewReader(b), wire.NewReader(b)
		if got := ReadAttempt(&r); r.Err() != nil || got.Timing != a.Timing || got.Manual != a.Manual || got.URL != a.URL || !slices.Equal(got.Warnings, a.Warnings) || !slices.Equal(got.Tried, a.Tried) {
			t.Errorf("read %+v, %v; want %+v", got, r.Err(), a)
		}
		if n, _ := readAttemptOfLastRelease(&old); n != 1 || old.Err() != nil {
			t.Errorf("the last release reads attempt %d, %v", n, old.Err())
		}
		if len(b)-plain != extraBytes {
			t.Errorf("%+v takes %d more bytes, want %d", a.Timing, len(b)-plain, extraBytes)
		}
	}
	f(Attempt{Timing: Timing{Reused: true}}, 0)
	f(Attempt{RemoteIP: "::1", Tried: []string{"::1"}}, 3+2)
	f(Attempt{RemoteIP: "::1", Tried: []string{"::2", "::1"}}, 47+len(triedWarning))
	f(Attempt{RemoteIP: "::1", Tried: []string{"::2", "::1"}, Warnings: []string{"w"}}, 47+1)
	f(Attempt{Timing: Timing{Resumed: true}}, 2)
	f(Attempt{Timing: Timing{Resent: true}}, 2)
	f(Attempt{URL: "u"}, 4)
	f(Attempt{Warnings: []string{"a", "b"}}, 3+2*len(ID{})+4)
	f(Attempt{Timing: Timing{Resumed: true, Resent: true}, Manual: true, URL: "u"}, 4)
}

// The previous release can decode an attempt with response headers, and ignores them.
func TestAttemptWithHeadersIsReadByLastRelease(t *testing.T) {
	first := Attempt{Number: 1, Outcome: OutcomeFailed, HTTPStatus: 307, ResponseBody: []byte("moved"), ResponseHeaders: []byte("Location: /new\n")}
	second := Attempt{Number: 2, Outcome: OutcomeDelivered, HTTPStatus: 200}
	b := AppendAttempt(AppendAttempt(nil, &first), &second)
	r := wire.NewReader(b)
	if n, body := readAttemptOfLastRelease(&r); n != 1 || string(body) != "moved" {
		t.Errorf("attempt %d with %q", n, body)
	}
	if n, _ := readAttemptOfLastRelease(&r); n != 2 || r.Err() != nil || len(r.Rest()) != 0 {
		t.Errorf("attempt %d, %v, %d bytes left", n, r.Err(), len(r.Rest()))
	}
	w := Row{Count: 2, Attempts: b}
	attempts, err := w.DecodeAttempts()
	if err != nil || string(attempts[0].ResponseHeaders) != "Location: /new\n" || attempts[1].ResponseHeaders != nil {
		t.Errorf("%+v, %v", attempts, err)
	}
}

func TestKeyCostsEightBytesAndNoAllocationOrPart(t *testing.T) {
	for name, rec := range map[string]Record{"plain": {}, "sealed": {Sealed: true}, "tagged": {Params: Params{Queue: "q"}}} {
		without := AppendRecord(nil, &rec)
		buf := make([]byte, 0, 256)
		encode := func() { buf = AppendRecord(buf[:0], &rec) }
		before := testing.AllocsPerRun(10, encode)
		rec.KeyID = 1 << 63
		if after := testing.AllocsPerRun(10, encode); after > before || len(buf) != len(without)+8 || HasParts(buf) != HasParts(without) {
			t.Errorf("%s: %v allocations after %v, %d bytes after %d, parts: %t", name, after, before, len(buf), len(without), HasParts(buf))
		}
		var got Record
		if err := (&Row{Record: buf}).DecodeRecord(&got); err != nil || got.Params != rec.Params || got.Sealed != rec.Sealed {
			t.Errorf("%s: decoded %+v: %v", name, got.Params, err)
		}
		if err := (&Row{Record: without}).DecodeRecord(&got); err != nil || got.KeyID != 0 {
			t.Errorf("%s: the next record has the key %d: %v", name, got.KeyID, err)
		}
	}
}
