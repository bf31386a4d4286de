package vault

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"os"
	"strings"
	"testing"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/internal/coretest"
	"github.com/harepost/harepost/engine/seal"
	"github.com/harepost/harepost/test/must"
)

const owner = account.ID(1)

var (
	someID     = delivery.ID{1}
	repetitive = bytes.Repeat([]byte(`{"sku":"lamp","quantity":1},`), 40)
)

// A fixture is what the first release with protocol.Release0_5 has stored for the body repetitive.
type fixture struct {
	KeyLine       string
	DataKey       []byte
	Send, Message []byte
}

// fixtureVault returns a vault with the fixture's key.
func fixtureVault(t *testing.T) (*Vault, seal.Delivery, fixture) {
	var f fixture
	text, err := os.ReadFile("testdata/commands-6.json")
	must.NoError(t, err)
	must.NoError(t, json.Unmarshal(text, &f))
	keys, err := seal.ParseKeyring([]byte(f.KeyLine))
	must.NoError(t, err)
	v := New(coretest.New(t), keys)
	must.NoError(t, v.open(owner, f.DataKey))
	cipher, err := v.Sealer(owner, someID)
	must.NoError(t, err)
	return v, cipher, f
}

func TestCompressedBodiesOfTheFixtureOpen(t *testing.T) {
	v, cipher, f := fixtureVault(t)
	body, err := v.OpenBody(cipher, f.Send)
	must.NoError(t, err)
	content, err := v.OpenPayload(owner, someID, f.Message, true)
	must.NoError(t, err)
	must.Equal(t, "the body and the content", []any{body, content}, []any{repetitive, Content{Payload: repetitive, Params: []byte("{}")}})
}

func TestOnlyABodyThatShrinksIsCompressed(t *testing.T) {
	random := make([]byte, 2000)
	rand.Read(random)
	for name, c := range map[string]struct {
		body         []byte
		isCompressed bool
	}{"empty": {}, "short": {body: repetitive[:minCompressedBytes-1]}, "random": {body: random}, "repetitive": {repetitive, true}} {
		v, cipher, _ := fixtureVault(t)
		for range 2000 { // so that some nonces begin with the byte compressedBody
			stored, err := v.SealSend(owner, &delivery.Record{ID: someID}, c.body)
			must.NoError(t, err)
			opened, err := v.OpenBody(cipher, stored)
			must.NoError(t, err)
			must.Equal(t, name+": it opens, and is shorter", []bool{bytes.Equal(opened, c.body), len(stored) < len(c.body)}, []bool{true, c.isCompressed})
		}
	}
}

func TestStoredSizeDoesNotShowWhatAPayloadSharesWithAHeader(t *testing.T) {
	v, _, _ := fixtureVault(t)
	size := func(header string) int {
		stored, err := v.SealPayload(owner, someID, Content{Payload: repetitive, Received: []byte(header)})
		must.NoError(t, err)
		return len(stored)
	}
	must.Equal(t, "the sizes", size(string(repetitive[:52])), size(strings.Join([]string{rand.Text(), rand.Text()}, "")))
}

func TestReadUnpacksNoMoreThanTheBound(t *testing.T) {
	v, cipher, _ := fixtureVault(t)
	packed := v.zstd.encoder().EncodeAll(make([]byte, maxCompressedBytes+1), nil)
	if body, err := v.OpenBody(cipher, sealContent(cipher, packed, true)); err == nil {
		t.Errorf("%d bytes were unpacked", len(body))
	}
}
