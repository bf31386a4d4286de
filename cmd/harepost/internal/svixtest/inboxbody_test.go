package svixtest

import (
	"compress/gzip"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/test/svixuser"
)

func gzipText(t *testing.T, text string) string {
	var b strings.Builder
	w := gzip.NewWriter(&b)
	_, err := io.WriteString(w, text)
	must.NoError(t, err)
	must.NoError(t, w.Close())
	return b.String()
}

func TestRulesFindTheFieldsOfMultipartAndCompressedBodies(t *testing.T) {
	s, _ := serve(t)
	in := newTestInbox(s.newAccount(), "custom", `"rules":{"check":"hmac","header":"X-Mac","key":"{body.id}","eventType":"{body.event}"}`)
	post := func(secret, contentType, encoding, body string) svixuser.Response {
		return in.Public.Do("POST", "", body, "X-Mac", svixuser.HexMAC(secret, body), "Content-Type", contentType, "Content-Encoding", encoding)
	}
	part := func(disposition, text string) string {
		return "--b\r\nContent-Disposition: form-data; " + disposition + "\r\n\r\n" + text + "\r\n"
	}
	const multipart, end = "multipart/form-data; boundary=b", "--b--\r\n"
	file := part(`name="event"; filename="thumb.jpg"`, "file")
	for i, c := range []struct{ contentType, encoding, body string }{
		{multipart, "", file + part(`name="payload"`, `{"id":0,"event":"play"}`) + end},
		{multipart, "", file + part(`name="id"`, "1") + part(`name="event"`, "play") + end},
		{multipart, "gzip", gzipText(t, part(`name="id"`, "2")+part(`name="event"`, "play")+end)},
		{"application/json", "gzip", gzipText(t, `{"id":3,"event":"play"}`)},
		{"application/x-www-form-urlencoded", "gzip", gzipText(t, "id=4&event=play")},
	} {
		msg := in.Message(post(providerSecret, c.contentType, c.encoding, c.body))
		msg.Read("").Has(`{"eventId":"%d","eventType":"play"}`, i)
		must.Equal(t, "the forwarded body", in.handler.AwaitMessage(msg).Body, c.body)
		must.Equal(t, "a repeat is a duplicate", post(providerSecret, c.contentType, c.encoding, c.body).Header.Get("X-Harepost-Duplicate"), "true")

		post("wrong", c.contentType, c.encoding, c.body).Is(401)
		must.Equal(t, "the id from a stranger's body", in.newest().Has(`{"outcome":"refused"}`).Object["eventId"], nil)
	}
	for _, body := range []string{"damaged", gzipText(t, `{"id":5,"event":"play"}`+strings.Repeat(" ", 4<<20))} {
		msg := in.Message(post(providerSecret, "application/json", "gzip", body))
		msg.Read("").Has(`{"eventType":"webhook"}`)
		must.Equal(t, "the forwarded body", in.handler.AwaitMessage(msg).Body, body)
	}
}

func TestScriptGetsTextAndItsResultHasNoHeaderOfTheOldBody(t *testing.T) {
	_, in := serveInbox(t, "github")
	const latin1 = "application/json; charset=ISO-8859-1"
	for _, c := range []struct{ encoding, body string }{{"identity", "{\"name\":\"M\xfcller\"}"}, {"gzip", gzipText(t, "{\"name\":\"M\xfcller\"}")}} {
		forwarded := func(statements string) (svixuser.Resource, string) {
			setScript(in.ep, "%s", statements)
			msg := in.Message(in.push("", c.body, "Content-Type", latin1, "Content-Encoding", c.encoding, "Content-MD5", "1", "Digest", "2", "X-Content-Id", "3"))
			got := in.handler.AwaitMessage(msg)
			h := got.Header
			return msg, fmt.Sprint(got.Body, h["Content-Type"], h["Content-Encoding"], h["Content-Md5"], h["Digest"], h["X-Content-Id"])
		}
		msg, got := forwarded(`w.payload.name = w.payload.name.toUpperCase()`)
		must.Equal(t, "a new body", got, `{"name":"MÜLLER"}[application/json; charset=utf-8] [] [] [] [3]`)
		in.ep.Post("/transformation/simulate", `{"msgId":%q}`, msg.ID).Is(200).Has(`{"payload":%q}`, `{"name":"MÜLLER"}`)

		_, got = forwarded(`w.headers["X-Length"] = w.payload.name.length`)
		must.Equal(t, "a body that was only read", got, c.body+"["+latin1+"] ["+c.encoding+"] [1] [2] [3]")
	}
}
