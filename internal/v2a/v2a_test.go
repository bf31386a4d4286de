package v2a

import (
	"strings"
	"testing"

	"github.com/harepost/harepost/test/must"
)

// The example of the specification.
const (
	endpointID = "ep_2fVZdC8Kx9TR4ZoCqHWt3NnLgRb"
	publicKey  = "whpk_uWKK13PfwqyOgrqT0OrWKcS2uVD7e89+oUKnkoPjx7w="
	prefix     = "msg_2KWPBgLlAfxdpx2AI54pPJ85f4W.1674087231."
	body       = `{"type":"contact.created","timestamp":"2022-11-03T20:26:10.344522Z","data":{"id":"1f81eb52-5198-4599-803e-771906343485"}}`
	signature  = "v2a,kG9XaxZjAEpKB8KeQQb5G1Xp73YH5Rf5gxoWe7cg1kYMiyspdtZXe9w+dAwKeOurAwxfqmlOG/QR4m9s37DzAg=="
)

func TestKeyVerifiesOnlyWhatWasSignedForItsEndpoint(t *testing.T) {
	f := func(name, endpointID, body, header string, want bool) {
		t.Helper()
		key, err := ParseKey(endpointID + "." + publicKey)
		must.NoError(t, err)
		must.Equal(t, name, key.Verify(prefix, []byte(body), Signatures(header)), want)
	}
	f("the example", endpointID, body, "v1a,AAAA v2a,! v2a,AAAA "+signature, true)
	f("another endpoint", "ep_other", body, signature, false)
	f("another body", endpointID, body+" ", signature, false)
	f("another version", endpointID, body, "v1"+signature[2:], false)
	f("too many signatures", endpointID, body, strings.Repeat("v2a,AAAA ", maxSignatures)+signature, false)
}

func TestMalformedKeyIsRecognizedAndRefused(t *testing.T) {
	for _, secret := range []string{publicKey, "." + publicKey, "a.b." + publicKey, "ep.whpk_AAAA", "ep.whpk_!"} {
		if _, err := ParseKey(secret); err == nil || !IsKey(secret) {
			t.Errorf("%s: error %v, recognized: %t", secret, err, IsKey(secret))
		}
	}
	must.Equal(t, "an HMAC secret is a key", IsKey("whsec_whpk_AAA"), false)
}
