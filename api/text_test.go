package api

import (
	"fmt"
	"net/url"
	"strings"
	"testing"

	"github.com/harepost/harepost/test/must"
)

var ordinaryTexts = []string{
	"Screenshot at 9.41.07\u202fAM.png",
	"10\u00a0kg",
	"山田\u3000太郎",
	"می\u200cخواهم",
	"അവന്\u200d", // a word that ends with a joiner
	"👩\u200d💻 ❤\ufe0f",
	"🏴\U000e0067\U000e0062\U000e0073\U000e0063\U000e0074\U000e007f",
	"\U0001fae9\U0001faff", // an emoji of Unicode 16, and one of the future
	"17\u200f/3\u200f/2027",
}

func TestOrdinaryTextIsAcceptedAndArrivesUnchanged(t *testing.T) {
	t.Parallel()
	s := startShop(t)
	for _, text := range ordinaryTexts {
		fill := strings.NewReplacer("TEXT", text, "URL", s.receiver.url).Replace
		sent := s.do("POST", "/v1/send", s.key, fill(`{"target":"URL","idempotency_key":"TEXT","ordering_key":"TEXT","flow_key":"f-TEXT","labels":["TEXT"]}`))
		id := sent.want(202)["queue_id"].(string)
		must.Equal(t, "the key at the receiver", s.receiver.next(t).header.Get("X-Harepost-Idempotency-Key"), text)
		s.awaitFinal(s.key, id)
		for _, filter := range []string{"deliveries?label=", "deliveries?idempotency_key=", "deliveries?ordering_key=", "deliveries?destination=flow:f-", "search?q="} {
			s.do("GET", "/v1/"+filter+url.QueryEscape(text), s.key, "").wantParts(200, id)
		}
		s.do("POST", "/v1/destinations/flow:f-"+url.PathEscape(text)+"/pause", s.key, "").wantParts(200, `"flow:f-`+text+`"`)

		s.do("POST", "/v1/accounts", adminToken, fill(`{"name":"TEXT"}`)).wantParts(201, text)
		s.do("POST", "/v1/keys", s.key, fill(`{"name":"TEXT"}`)).wantParts(201, text)
		s.do("POST", "/v1/schedules", s.key, fill(`{"cron":"0 9 1 1 *","description":"TEXT","send":{"target":"URL"}}`)).wantParts(201, text)
		s.do("POST", "/api/v1/app", s.key, fill(`{"name":"TEXT"}`)).wantParts(201, text)
		message := s.publish(s.key, s.receiver.url, "", "Upstash-Label: "+text, "Upstash-Deduplication-Id: "+text, "Upstash-Delay: 1h")
		must.Equal(t, "the labels of /v2", s.stored(s.key, message).Labels, []string{text})
	}
}

func TestRefusalOfTextNamesTheCharacter(t *testing.T) {
	t.Parallel()
	s := startShop(t)
	for _, send := range []string{`"idempotency_key":"%s"`, `"ordering_key":"%s"`, `"flow_key":"%s"`, `"labels":["%s"]`} {
		body := `{"target":"` + s.receiver.url + `",` + send + `}`
		s.do("POST", "/v1/send", s.key, fmt.Sprintf(body, "gnp.\u202egpj")).wantParts(400, "printable characters", "(U+202E) at position 5")
		s.do("POST", "/v1/send", s.key, fmt.Sprintf(body, "a\u3000")).wantParts(400, "(U+3000) at position 2")
	}
	s.do("POST", "/v1/keys", s.key, `{"name":"a\u2028b"}`).wantParts(400, "U+2028")
	s.do("POST", "/v1/schedules", s.key, `{"cron":"@daily","description":"a\u0085b","send":{"target":"`+s.receiver.url+`"}}`).wantParts(400, "U+0085")
	s.do("POST", "/v1/destinations/flow:a%E2%80%AEb/pause", s.key, "").wantParts(400, "U+202E")

	const latin1 = "M\xfcnchen" // as fetch writes a header
	s.do("POST", "/v1/send", s.key, `{"target":"`+s.receiver.url+`"}`, "Idempotency-Key: "+latin1).wantParts(400, "not UTF-8 (0xFC)")
	for _, header := range []string{"Upstash-Label", "Upstash-Deduplication-Id", "Upstash-Flow-Control-Key"} {
		s.do("POST", "/v2/publish/"+s.receiver.url, s.key, "", header+": "+latin1).wantParts(400, header, "not UTF-8 (0xFC)")
	}
}
