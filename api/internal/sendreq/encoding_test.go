package sendreq

import (
	"bytes"
	"encoding/base64"
	"strings"
	"testing"
)

// JSON.stringify writes half a surrogate pair where a text was cut inside an emoji.
func TestDecoderAcceptsHalfSurrogatePair(t *testing.T) {
	body := func(written, sent string) {
		t.Helper()
		if got := string(mustDecode(t, with(`"labels":["\u00e9"],"body":`+written)).Send.Body); got != sent {
			t.Errorf("%s: body %q, want %q", written, got, sent)
		}
	}
	for _, half := range []string{`\ud83d`, `\uD83D`, `\ude00`, `\ude00\ud83d`, `\ud83dx`, `\ud83d\n`, `\ud83d\ud83d\ude00`} {
		object := `{"text": "cut ` + half + `"}`
		body(object, object)
		body(`"`+strings.ReplaceAll(strings.ReplaceAll(object, `\`, `\\`), `"`, `\"`)+`"`, object)
	}
	body(`"cut \ud83d"`, "cut \ufffd")
	body(`"\ud83d\ude00\ud83d"`, "😀\ufffd")

	r := mustDecode(t, with(`"metadata":{"a":"\ud83d"},"labels":["cut \ud83d"],"delivery":{"max_attempts":3},"headers":{"X-A":"1"}`))
	if got := string(r.Send.Metadata); got != `{"a":"\ud83d"}` || r.Send.Labels[0] != "cut \ufffd" || len(r.Send.Labels) != 1 ||
		r.Send.Policy.MaxAttempts != 3 || len(r.Send.Headers) != 1 || len(r.List) != 0 {
		t.Errorf("metadata %s, send %+v, warnings %q", got, r.Send, r.List)
	}
	// Keys that differ only in the truncated character must not collide.
	mustRefuse(t, with(`"idempotency_key":"cut \ud83d"`), "idempotency_key", "surrogate")
	// Invalid UTF-8 is still an error.
	mustRefuse(t, with(`"body":"\ud83d`+"\xff"+`"`), "malformed JSON")
}

func TestDecoderAcceptsByteOrderMarkAndNamesUTF16(t *testing.T) {
	if _, err := decodeSend(t, newParser(), "\ufeff"+with(`"body":{}`), ""); err != nil {
		t.Error(err)
	}
	for _, text := range []string{"\xff\xfe{\x00}\x00", "\xfe\xff\x00{\x00}", "{\x00}\x00", "\x00{\x00}"} {
		mustRefuse(t, text, "malformed JSON", "UTF-16")
	}
}

func TestDecoderNamesNestingLimit(t *testing.T) {
	mustRefuse(t, with(`"body":`+strings.Repeat("[", 20_000)+strings.Repeat("]", 20_000)), "malformed JSON", "nested", "10000")
}

// A base64 body can hold any bytes. body and body_encoding may appear in either order.
func TestSendBodyEncoding(t *testing.T) {
	all := make([]byte, 256)
	for i := range all {
		all[i] = byte(i)
	}
	all = append(all, 0xfb, 0xff) // + and / in base64, and padding
	wrapped := base64.StdEncoding.EncodeToString(all)
	for _, text := range []string{
		wrapped, wrapped[:76] + `\r\n` + wrapped[76:],
		base64.RawStdEncoding.EncodeToString(all), base64.URLEncoding.EncodeToString(all), base64.RawURLEncoding.EncodeToString(all),
	} {
		for _, members := range []string{`"body":"` + text + `","body_encoding":"base64"`, `"body_encoding":"base64","body":"` + text + `"`} {
			r := mustDecode(t, with(members+`,"idempotency_key":"\u0041"`))
			if !bytes.Equal(r.Send.Body, all) || len(r.Send.Headers) != 0 || len(r.List) != 1 || r.Send.IdempotencyKey != "A" {
				t.Errorf("%s: body %q, headers %v, warnings %q", members, r.Send.Body, r.Send.Headers, r.List)
			}
		}
	}
	if got := mustDecode(t, with(`"body":"aGk=","body_encoding":null`)).Send.Body; string(got) != "aGk=" {
		t.Errorf("null: body %q", got)
	}
	if got := mustDecode(t, with(`"body_encoding":"base64"`)).Send.Body; len(got) != 0 {
		t.Errorf("without a body: %q", got)
	}
	mustRefuse(t, with(`"body":"aGk=","body_encoding":"hex"`), "body_encoding", `"hex"`, "base64")
	mustRefuse(t, with(`"body":"aGk=","body_encoding":1`), "body_encoding", "a number")
	mustRefuse(t, with(`"body":"not base64!","body_encoding":"base64"`), "invalid body", "base64", "not base64!")
	mustRefuse(t, with(`"body":{"a":1},"body_encoding":"base64"`), "body", "an object", "a string")
	mustRefuse(t, with(`"body":"a","body_encoding":"base64"`), "invalid body", "base64")
}
