package engine

import (
	"bytes"
	"compress/gzip"
	"testing"
	"time"

	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/test/must"
)

func TestSearchReadsABodyAsItsHeadersDescribeIt(t *testing.T) {
	t.Parallel()
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	_, _ = w.Write([]byte(`{"ref":"ZIPPED-7"}`))
	must.NoError(t, w.Close())
	const form = "application/x-www-form-urlencoded"
	bodies := []struct{ body, contentType, encoding string }{
		{"to=%2B15550100&mail=ann%40shop.example&name=J%C3%BCrgen+Roth", form, ""},
		{"payload=%7B%22customer_id%22%3A421%7D", form + "; charset=utf-8", ""},
		{"a%40b", "text/plain", ""},
		{"{\"city\":\"K\xf6ln\"}", "application/json; charset=iso-8859-1", ""},
		{"name: Müller", "text/plain; charset=iso-8859-1", ""}, // as /v1/send stores a string, whatever its header says
		{"<a>order-7</a>", "text/xml; charset=utf-16", ""},
		{packed.String(), "application/json", "gzip"},
	}
	for name, change := range map[string]func(*Options){"plain": nil, "encrypted": func(o *Options) { o.Keyring = benchKeyring(t) }} {
		s := newShop(t, change)
		for _, b := range bodies {
			send := sendTo(targetOf(t, clinicHost+"/"), b.body)
			send.NotBefore, send.Headers = time.Now().Add(time.Hour), []Header{{Name: "content-type", Value: b.contentType}, {Name: "Content-Encoding", Value: b.encoding}}
			_, err := s.e.Send(t.Context(), s.a, send)
			s.check(err)
			_, _, err = s.e.Messages().Create(t.Context(), s.a, "shop", &fanout.Message{EventType: "a", Payload: []byte(b.body), Raw: true, ContentType: b.contentType}, 0, nil)
			s.check(err)
		}
		for text, want := range map[string][2]int{ // sends and messages; a message has no Content-Encoding
			"+15550100": {1, 1}, "ann@shop.example": {1, 1}, "ann%40shop": {1, 1}, "JÜRGEN ROTH": {1, 1}, `"customer_id": 421`: {1, 1},
			`"customer_id": 42`: {}, "a@b": {}, "KÖLN": {1, 1}, "Müller": {1, 1}, "order-7": {1, 1}, "zipped-7": {1, 0},
		} {
			found, _, err := s.e.History().Search(t.Context(), s.a, s.app, fanout.Filter{}, fanout.Search{Text: text}, fanout.Cursor[fanout.ID]{Limit: 10})
			s.check(err)
			if got := [2]int{len(s.matching(Filter{Payload: text})), len(found.Items)}; got != want && text != "zipped-7" || got[0] != want[0] {
				t.Errorf("%s: %q finds %v, want %v", name, text, got, want)
			}
		}
	}
}
