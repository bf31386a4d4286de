package svixtoken

import (
	"crypto"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
)

const (
	orgID = "org_23rb8YdGqMT0qIzpgGwdXfHirMu"
	appID = "app_371bcYp4X4mq1XUsH5MbXDGinue"
)

var (
	now    = time.Unix(1766073600, 0)
	secret = []byte("test value")
)

func mustKey(t testing.TB, algorithm string, secret []byte) *Key {
	t.Helper()
	k, err := NewKey(algorithm, secret)
	if err != nil {
		t.Fatal(err)
	}
	return k
}

// pemPair returns the private and the public key.
func pemPair(key crypto.Signer) [2][]byte {
	private, _ := x509.MarshalPKCS8PrivateKey(key)
	public, _ := x509.MarshalPKIXPublicKey(key.Public())
	return [2][]byte{
		pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}),
		pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: public}),
	}
}

// signJSON signs arbitrary claims with HS256.
func signJSON(claims string) string {
	encode := base64.RawURLEncoding.EncodeToString
	text := encode([]byte(`{"typ":"JWT","alg":"HS256"}`)) + "." + encode([]byte(claims))
	signature, _ := jwt.SigningMethodHS256.Sign(text, secret)
	return text + "." + encode(signature)
}

func TestVerifyAcceptsKnownToken(t *testing.T) {
	token := signJSON(`{"iat":1766073600,"exp":2081433600,"nbf":1766073600,"iss":"svix-server","sub":"` + orgID + `"}`)
	if !strings.HasSuffix(token, ".QevTMSbFUHx3nE5SW6gVyGRa51FY5LXX-8d0khO12gY") {
		t.Fatalf("%s is not the known token", token)
	}
	if got, err := mustKey(t, "", secret).Verify(token, now); err != nil || !reflect.DeepEqual(got, OrgClaims(orgID, now)) {
		t.Errorf("Verify = %+v, %v", got, err)
	}
}

func TestTokensWithSameClaimsDiffer(t *testing.T) {
	k := mustKey(t, "", secret)
	for _, claims := range []Claims{OrgClaims(orgID, now), {Org: orgID, App: [20]byte{1}}} {
		first, _ := k.Sign(claims, now)
		if second, _ := k.Sign(claims, now); first == second {
			t.Errorf("%+v gives the token %q twice", claims, first)
		}
	}
}

// Without the claim "org", a server that does not know the claim "key" finds no organization in "sub".
func TestTokenOfRestrictedKeyHasNoOrgClaim(t *testing.T) {
	k, want := mustKey(t, "", secret), Claims{Org: orgID, App: [20]byte{1}, Key: 1<<63 + 1}
	token, err := k.Sign(want, now)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := k.Verify(token, now); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("Verify = %+v, %v", got, err)
	}
	claims := jwt.MapClaims{}
	if _, _, err := jwt.NewParser().ParseUnverified(token, claims); err != nil || claims["org"] != nil {
		t.Errorf("claims %v, %v", claims, err)
	}
}

func TestKeyVerifiesOnlyItsOwnAlgorithm(t *testing.T) {
	rsaKey, _ := rsa.GenerateKey(rand.Reader, minRSABits)
	_, edKey, _ := ed25519.GenerateKey(nil)
	hs, rs := [2][]byte{secret, secret}, pemPair(rsaKey)
	pairs := map[string][2][]byte{"HS256": hs, "HS384": hs, "HS512": hs, "RS256": rs, "RS384": rs, "RS512": rs, "EdDSA": pemPair(edKey)}
	want := Claims{Org: orgID, App: [20]byte{1}, FeatureFlags: []string{"a"}, Capabilities: []string{}, Generation: 2}
	tokens := map[string]string{}
	tokens["none"], _ = jwt.NewWithClaims(jwt.SigningMethodNone, want.encode(now)).SignedString(jwt.UnsafeAllowNoneSignatureType)
	for algorithm, pair := range pairs {
		tokens[algorithm], _ = mustKey(t, algorithm, pair[0]).Sign(want, now)
	}
	for algorithm, pair := range pairs {
		for _, key := range []*Key{mustKey(t, algorithm, pair[0]), mustKey(t, algorithm, pair[1])} {
			for signedWith, token := range tokens {
				got, err := key.Verify(token, now)
				if (err == nil) != (signedWith == algorithm) || err == nil && !reflect.DeepEqual(got, want) {
					t.Errorf("%s token, %s key: %+v, %v", signedWith, algorithm, got, err)
				}
			}
		}
	}
}

func TestNewKeyRejectsUnsuitableSecrets(t *testing.T) {
	short, _ := rsa.GenerateKey(rand.Reader, 1024)
	public := pemPair(short)[1]
	for algorithm, secret := range map[string][]byte{"none": secret, "HS256": public, "HS384": nil, "RS256": public, "RS384": secret, "EdDSA": public} {
		if _, err := NewKey(algorithm, secret); err == nil {
			t.Errorf("%s accepts %q", algorithm, secret)
		}
	}
}

// claimCases maps claims to the error of Verify.
var claimCases = map[string]error{
	`{"sub":"` + orgID + `","exp":1766073601}`:      nil,
	`{"sub":"` + orgID + `","exp":1766073600}`:      ErrInvalid,
	`{"sub":"` + orgID + `","exp":0}`:               ErrInvalid,
	`{"sub":"` + orgID + `","nbf":1766073660}`:      nil,
	`{"sub":"` + orgID + `","nbf":1766077200}`:      ErrInvalid,
	`{"sub":"` + orgID + `","org":null}`:            nil,
	`{"sub":"` + orgID + `","org":""}`:              ErrAppClaims,
	`{"sub":"` + appID + `"}`:                       ErrOrgClaim,
	`{"sub":"` + appID + `","org":"` + orgID + `"}`: nil,
	`{"sub":"org_default"}`:                         nil,
	`{"sub":"` + appID + `","org":"org_default"}`:   nil,
	`{"sub":1}`: ErrInvalid,
	`{}`:        ErrNoSubject,

	`{"sub":"app_000000000000000000000000000","org":"` + orgID + `"}`: ErrAppClaims,
}

func TestVerifyChecksClaims(t *testing.T) {
	for claims, want := range claimCases {
		if _, err := mustKey(t, "", secret).Verify(signJSON(claims), now); !errors.Is(err, want) {
			t.Errorf("%s: %v, want %v", claims, err, want)
		}
	}
}

func FuzzVerify(f *testing.F) {
	for claims := range claimCases {
		f.Add(claims)
	}
	f.Add("null")
	key, other := mustKey(f, "", secret), mustKey(f, "", []byte("other"))
	f.Fuzz(func(t *testing.T, text string) {
		if c, err := key.Verify(signJSON(text), now); err == nil && c.Expired(now) {
			t.Errorf("accepted the expired %+v", c)
		}
		for _, token := range []string{text, signJSON(text)} {
			if _, err := other.Verify(token, now); !errors.Is(err, ErrInvalid) {
				t.Errorf("another key: %v", err)
			}
		}
	})
}

func TestNewKeyNamesLostLineEnds(t *testing.T) {
	_, key, _ := ed25519.GenerateKey(nil)
	for _, end := range []string{" ", `\r\n`} {
		if _, err := NewKey("EdDSA", []byte(strings.ReplaceAll(string(pemPair(key)[1]), "\n", end))); err == nil || !strings.Contains(err.Error(), "line ends") {
			t.Errorf("with %q as its line ends: %v", end, err)
		}
	}
}
