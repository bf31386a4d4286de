package weburl

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/harepost/harepost/test/must"
)

func TestSecretsOfAURLKeepOnlyTheirEnds(t *testing.T) {
	const host = "https://a1b2c3d4e5f6g7h8i9.example.com"
	for rest, want := range map[string]string{
		"/services/T024BE7LD/B08R1XK2M/x7Kq9ZpL2mN4vB6cR8tY1wAs":     "/services/T024BE7LD/B08R1XK2M/x7Kq***1wAs",
		"/api/webhooks/1187654321098765432/Zx-9_kQ2mN4vB6cR8tY1w-As": "/api/webhooks/118***432/Zx-9***w-As",
		"/bot123456:AAE9kQ2mN4vB6cR8tY1wAsQ/sendMessage":             "/bot1***wAsQ/sendMessage",
		"/orders/0b8f6c1e-5d0a-4a57-9d57-6c1f0f3b7a21/paid":          "/orders/0b8f***7a21/paid",
		"/f?code=Q2mN4vB6cR8tY1wAsZx9kQ==&page=2":                    "/f?code=Q2mN***kQ==&page=2",
		"/f?x=Q2%2F4vB6cR8tY1wAsZx9kQ%3D%3D":                         "/f?x=Q2***",
		"?Q2mN4vB6cR8tY1wAsZx9kQ==":                                  "?Q2mN***kQ==",
		"/f?access_token=abc&apiKey=hunter2&code=":                   "/f?access_token=***&apiKey=***&code=",

		"/api/v2/orders/4711/payment-notifications?id=42&author=ann&zip_code=10115": "",
		"/IncomingWebhookHandler/process_order_created/ORD-2027-000123":             "",
		"/bestell%C3%BCbersicht-anzeigen?to=ann@shop.example.com":                   "",
	} {
		if want == "" {
			want = rest
		}
		must.Equal(t, rest, HideSecrets(host+rest), host+want)
		must.Equal(t, "a second time", HideSecrets(host+want), host+want)
		must.Equal(t, "without its host", HideSecrets(rest), want)
		must.Equal(t, "written back", Unmask(host+want, host+"/other", host+rest), host+rest)
	}
}

func TestNoSearchRevealsPartOfARandomToken(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	const letters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"
	for i := range 5000 {
		alphabet := []string{letters, letters + "-_", "0123456789abcdef"}[i%3]
		token := make([]byte, 24+random.IntN(40))
		for j := range token {
			token[j] = alphabet[random.IntN(len(alphabet))]
		}
		url := "https://example.com" + []string{"/hooks/", "/hook?a=1&b="}[i%2] + string(token)
		finds := func(text string) bool { return strings.Contains(HideUnknown(url, text), text) }
		part := strings.Trim(string(token), "-_")[1:] // without a separator at its end, the token is still a whole id
		if !finds(url) || !finds(string(token)) || !finds(HideSecrets(url)) || finds(url[:len(url)-1]) || finds(string(token[:5])) || finds(part) {
			t.Fatalf("%s is shown as %s", url, HideSecrets(url))
		}
	}
}

func TestSecretsInAText(t *testing.T) {
	const source = "https://example.com/hooks/x7Kq9ZpL2mN4vB6cR8tY1wAs?token=a"
	got := HideInText(`Cannot POST /hooks/x7Kq9ZpL2mN4vB6cR8tY1wAs?token=a; see https://b.example/Zx9kQ2mN4vB6cR8tY1wAs123, request 9ZpL2mN4vB6cR8tY1`, source)
	must.Equal(t, "the text", got, `Cannot POST /hooks/x7Kq***1wAs?token=***; see https://b.example/Zx9k***s123, request 9ZpL2mN4vB6cR8tY1`)
}

func TestSecretsThatAReceiverHasEncoded(t *testing.T) {
	const source = "https://example.com/a?code=hush&b=Ab3dx9Kq2%2FLm8Zp%2BVw1Yt6Rn0Hc"
	for text, want := range map[string]string{
		"/login?next=%2Fa%3Fcode%3Dhush%26b%3DAb3dx9Kq2%252FLm8Zp%252BVw1Yt6Rn0Hc": "/login?next=%2Fa%3Fcode%3D***%26b%3DAb3d***n0Hc",
		`{"b":"Ab3dx9Kq2\/Lm8Zp+Vw1Yt6Rn0Hc"}`:                                     `{"b":"Ab3d***n0Hc"}`,
	} {
		must.Equal(t, text, HideInText(text, source), want)
	}
}

func TestWholeIDIsFoundInsideALongerValue(t *testing.T) {
	for _, id := range []string{"0b8f6c1e-5d0a-4a57-9d57-6c1f0f3b7a21", "3NqXb2Lk9ZpL2mN4vB6cR8tY"} {
		for _, rest := range []string{"/b/ID.json", "/c/order_ID", "/d/ID:cancel", "/e?ref=shop:ID", "/f?u=orders%2FID", "/g/ID_x7Kq9ZpL2mN4"} {
			url := "https://example.com" + strings.Replace(rest, "ID", id, 1)
			finds := func(text string) bool { return strings.Contains(HideUnknown(url, text), text) }
			must.Equal(t, url+" by the id, by its start, and by more", []bool{finds(id), finds(id[:20]), finds(id + "_x")}, []bool{true, false, false})
		}
	}
}

func TestMaskOfSeveralURLsStandsForNone(t *testing.T) {
	const run, done, shown = "https://example.com/f?code=run", "https://example.com/f?code=done", "https://example.com/f?code=***"
	must.Equal(t, "two URLs", Unmask(shown, run, done), shown)
	must.Equal(t, "one URL twice", Unmask(shown, run, run), run)
}

func TestMaskHasExactlyThreeStars(t *testing.T) {
	for url, want := range map[string]bool{
		"/a?b=***": true, "/x7Kq***1wAs/b": true, "/sms?text=Card+****1234": false, "/a**b": false,
		HideSecrets("/x7K*9ZpL2mN4vB6cR8tY*wAs"): true, HideSecrets("/x7Kq9ZpL2mN4vB6cR8tY1wAs"): true,
	} {
		must.Equal(t, url, HasMask(url), want)
	}
}
