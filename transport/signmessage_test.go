package transport

import (
	"bytes"
	"crypto/ed25519"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"strings"
	"testing"
	"time"
)

const (
	messageID     = "msg_371be4K5BjSTsgGtX67OWV3eroX"
	messageSecret = "whsec_AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8="
	messageBody   = `{"invoice":"in_1","total":1200}`
)

// messageHead returns the request head of a message at a Unix time.
func messageHead(unix int64, headers []Header, secrets ...string) string {
	req := &Request{
		Method: "POST", Headers: headers, Credentials: true, Body: []byte(messageBody),
		DeliveryID: "hr_test", MessageID: messageID, EndpointID: "ep_1", Secrets: secrets,
	}
	return string(appendHead(nil, req, destination{host: "erp.example", port: 80}, "Harepost", nil, time.Unix(unix, 0)))
}

func checkSignatures(t *testing.T, head string, unix int64, signatures string) {
	t.Helper()
	for _, family := range []string{"svix", "webhook"} {
		want := fmt.Sprintf("\r\n%[1]s-id: %s\r\n%[1]s-timestamp: %[3]d\r\n%[1]s-signature: %[4]s\r\n", family, messageID, unix, signatures)
		if !strings.Contains(head, want) {
			t.Errorf("head %q lacks %q", head, want)
		}
	}
}

func TestMessageSignaturesMatchVectors(t *testing.T) {
	for unix, want := range map[int64]string{
		1766073607: "v1,H08XZvNjXlzaUNcJQ3//30hMTRnktEc7yyc5wqm5jP8=",
		1766073616: "v1,sB7UlQj2vJ6im2PPwlKmHFY53TkT5zZSb51C/++5GeI=",
	} {
		checkSignatures(t, messageHead(unix, nil, messageSecret), unix, want)
	}
}

func TestMessageIsSignedByEachValidSecret(t *testing.T) {
	encode := base64.StdEncoding.EncodeToString
	signed := []byte(messageID + ".7." + messageBody)
	private := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	secrets := []string{"whsk_AAAA", "whsk_" + encode(private), "whsec_?", "whsec_", "ep_2.whpk_" + encode(private[32:])}
	digest := sha256.Sum256(append([]byte("ep_1."), signed...))
	want := "v1a," + encode(ed25519.Sign(private, signed)) + " v2a," + encode(ed25519.Sign(private, digest[:]))
	for _, size := range []int{1, 24, 63, 64, 65, 75, 200} {
		key := bytes.Repeat([]byte{byte(size)}, size)
		reference := hmac.New(sha256.New, key)
		reference.Write(signed)
		secrets = append(secrets, "whsec_"+encode(key))
		want += " v1," + encode(reference.Sum(nil))
	}
	checkSignatures(t, messageHead(7, nil, secrets...), 7, want)
}

func TestMessageHeadersKeepCaseAndCannotReplaceSignatures(t *testing.T) {
	head := messageHead(7, []Header{
		{"SVIX-Signature", "forged"}, {"svix-id", "forged"}, {"Webhook-Timestamp", "forged"},
		{"WEBHOOK-ID", "forged"}, {"webhook-signature", "forged"},
		{"X-Split", "1\r\nsvix-id: forged"}, {"webhook-REGION", "eu"}, {"authorization", "Bearer 1"},
	}, messageSecret)
	if strings.Contains(head, "forged") || !strings.Contains(head, "\r\nwebhook-REGION: eu\r\nauthorization: Bearer 1\r\n") {
		t.Errorf("head %q", head)
	}
	if !forwards(&Request{}, "svix-id") {
		t.Error("an ordinary send loses its svix-id header")
	}
}
