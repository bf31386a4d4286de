package api

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"strings"
	"testing"
	"unicode/utf16"
)

// JSON.stringify writes half a surrogate pair where a text was cut inside an emoji.
func TestDecoderAcceptsHalfSurrogatePair(t *testing.T) {
	body := func(written, sent string) {
		t.Helper()
		if got := string(mustDecode(t, with(`"labels":["\u00e9"],"body":`+written)).send.Body); got != sent {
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

	r := mustDecode(t, with(`"metadata":{"a":"\ud83d"},"labels":["cut \ud83d"],"ignored":"\ude00","delivery":{"max_attempts":3},"headers":{"X-A":"1"}`))
	if got := string(r.send.Metadata); got != `{"a":"\ud83d"}` || r.send.Labels[0] != "cut \ufffd" || len(r.send.Labels) != 1 ||
		r.send.Policy.MaxAttempts != 3 || len(r.send.Headers) != 1 || len(r.list) != 1 {
		t.Errorf("metadata %s, send %+v, warnings %q", got, r.send, r.list)
	}
	// Keys that differ only in the truncated character must not collide.
	mustRefuse(t, with(`"idempotency_key":"cut \ud83d"`), "idempotency_key", "surrogate")
	// Invalid UTF-8 is still an error.
	mustRefuse(t, with(`"body":"\ud83d`+"\xff"+`"`), "malformed JSON")
}

// inEveryEncoding returns a request in every encoding in which a file may hold it.
func inEveryEncoding(text string) map[string]string {
	little, big := []byte{0xff, 0xfe}, []byte{0xfe, 0xff}
	for _, c := range utf16.Encode([]rune(text)) {
		little, big = binary.LittleEndian.AppendUint16(little, c), binary.BigEndian.AppendUint16(big, c)
	}
	return map[string]string{"UTF-8 with a mark": "\xef\xbb\xbf" + text, "little-endian UTF-16": string(little), "big-endian UTF-16": string(big)}
}

func TestDecoderAcceptsEveryEncoding(t *testing.T) {
	for form, text := range inEveryEncoding(with(`"body":{"name": "é😀"}`)) {
		r, err := decodeSend(t, Options{}, text, "")
		if err != nil {
			t.Errorf("%s: %v", form, err)
		} else if string(r.send.Body) != `{"name": "é😀"}` {
			t.Errorf("%s: body %q", form, r.send.Body)
		}
	}
}

func TestDecoderNamesNestingLimit(t *testing.T) {
	mustRefuse(t, with(`"body":`+strings.Repeat("[", 20_000)+strings.Repeat("]", 20_000)), "malformed JSON", "nested", "10000")
}

// body_encoding carries any bytes, whichever of the two fields comes first.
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
			if !bytes.Equal(r.send.Body, all) || len(r.send.Headers) != 0 || len(r.list) != 0 || r.send.IdempotencyKey != "A" {
				t.Errorf("%s: body %q, headers %v, warnings %q", members, r.send.Body, r.send.Headers, r.list)
			}
		}
	}
	if got := mustDecode(t, with(`"body":"aGk=","body_encoding":null`)).send.Body; string(got) != "aGk=" {
		t.Errorf("null: body %q", got)
	}
	if got := mustDecode(t, with(`"body_encoding":"base64"`)).send.Body; len(got) != 0 {
		t.Errorf("without a body: %q", got)
	}
	mustRefuse(t, with(`"body":"aGk=","body_encoding":"hex"`), "body_encoding", `"hex"`, "base64")
	mustRefuse(t, with(`"body":"aGk=","body_encoding":1`), "body_encoding", "a number")
	mustRefuse(t, with(`"body":"not base64!","body_encoding":"base64"`), "invalid body", "base64", "not base64!")
	mustRefuse(t, with(`"body":{"a":1},"body_encoding":"base64"`), "body", "an object", "a string")
	mustRefuse(t, with(`"body":"a","body_encoding":"base64"`), "invalid body", "base64")
}

// An NDJSON batch may also be a concatenation of files, each with its own byte order mark.
func TestBatchAcceptsEveryEncodingAndHalfSurrogatePair(t *testing.T) {
	s := startServer(t, Options{Dev: true}, nil)
	key := s.account()
	send := `{"target":"http://localhost:9999/","delay_ms":3600000,"body":{"text":"é \ud83d"}}`
	for _, ndjson := range []bool{false, true} {
		text, headers := batchOf(ndjson, send, "7", send)
		forms := inEveryEncoding(text)
		forms["UTF-8"] = text
		if ndjson {
			forms["joined"] = "\xef\xbb\xbf" + send + "\n7\n\xef\xbb\xbf" + send
		}
		for form, text := range forms {
			list := results(t, s.do("POST", "/v1/send/batch", key, text, headers...).want(202))
			if len(list) != 3 || list[0]["queue_id"] == nil || list[1]["status"] != 400.0 || list[2]["queue_id"] == nil {
				t.Errorf("%s, in lines %t: %v", form, ndjson, list)
				continue
			}
			d := s.do("GET", "/v1/deliveries/"+list[2]["queue_id"].(string)+"?include=payload", key, "").want(200)
			if d["body"] != `{"text":"é \ud83d"}` {
				t.Errorf("%s, in lines %t: body %v", form, ndjson, d["body"])
			}
		}
	}
}
