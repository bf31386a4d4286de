package target

import (
	"crypto"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/binary"
	"errors"
	"fmt"
	"math/big"
	"net/netip"
	"slices"
)

// An issuer signs the certificates of hosts. It fills in a prototype itself, because
// x509.CreateCertificate verifies each signature, which takes three times as long as signing.
type issuer struct {
	key, leafKey  crypto.Signer
	hash          crypto.Hash
	prototype     certificate
	intermediates [][]byte // sent after the leaf
}

// A certificate is the ASN.1 structure of RFC 5280, decoded only where hosts differ.
type certificate struct {
	Signed struct {
		Version                     int `asn1:"explicit,tag:0"`
		Serial                      *big.Int
		Algorithm, Issuer, Validity asn1.RawValue
		Subject                     pkix.RDNSequence
		PublicKey                   asn1.RawValue
		Extensions                  []pkix.Extension `asn1:"explicit,tag:3"`
	}
	Algorithm asn1.RawValue
	Signature asn1.BitString
}

var (
	oidAlternativeNames = asn1.ObjectIdentifier{2, 5, 29, 17}
	oidTimestamps       = asn1.ObjectIdentifier{1, 3, 6, 1, 4, 1, 11129, 2, 4, 2}
)

// The tags of a GeneralName.
const (
	tagDNSName   = 2
	tagIPAddress = 7
)

func (a *authority) issuer(chain Chain) (*issuer, error) {
	keys, ok := a.Issuers[chain]
	if !ok {
		return nil, fmt.Errorf("the authority has no chain %q", chain)
	}
	cert, err1 := x509.ParseCertificate(keys.Certificate)
	key, err2 := parseKey(keys.Key)
	leafKey, err3 := parseKey(keys.LeafKey)
	if err := errors.Join(err1, err2, err3); err != nil {
		return nil, err
	}
	i := &issuer{key: key, leafKey: leafKey, hash: crypto.SHA256}
	if chain == ChainP384 {
		i.hash = crypto.SHA384
	}
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: "prototype"}, NotBefore: cert.NotBefore, NotAfter: cert.NotAfter,
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}
	if chain != chainShort {
		i.intermediates = [][]byte{cert.Raw}
		addPublicFields(template, "e1")
		template.BasicConstraintsValid, template.SubjectKeyId = true, randomBytes(20)
		template.ExtraExtensions = []pkix.Extension{{Id: oidTimestamps, Value: timestamps()}}
	}
	der, err := x509.CreateCertificate(rand.Reader, template, cert, leafKey.Public(), key)
	if err == nil {
		_, err = asn1.Unmarshal(der, &i.prototype)
	}
	return i, err
}

func parseKey(der []byte) (crypto.Signer, error) {
	key, err := x509.ParsePKCS8PrivateKey(der)
	if signer, ok := key.(crypto.Signer); ok {
		return signer, nil
	}
	return nil, errors.Join(errors.New("not a signing key"), err)
}

func randomBytes(n int) []byte {
	b := make([]byte, n)
	rand.Read(b)
	return b
}

// timestamps returns two signed certificate timestamps (RFC 6962) of logs that do not exist. They
// are a quarter of a public leaf.
func timestamps() []byte {
	const signatureBytes = 71
	withLength := func(b []byte) []byte { return append(binary.BigEndian.AppendUint16(nil, uint16(len(b))), b...) }
	var list []byte
	for range 2 {
		// Version, log, time, no extensions, SHA-256 with ECDSA, signature.
		one := slices.Concat([]byte{0}, randomBytes(32), make([]byte, 8), []byte{0, 0, 4, 3}, withLength(randomBytes(signatureBytes)))
		list = append(list, withLength(one)...)
	}
	der, _ := asn1.Marshal(withLength(list)) // bytes can always be encoded
	return der
}

// issue signs a certificate for a DNS name or an IP address.
func (i *issuer) issue(host string) (*tls.Certificate, error) {
	name := asn1.RawValue{Class: asn1.ClassContextSpecific, Tag: tagDNSName, Bytes: []byte(host)}
	if addr, err := netip.ParseAddr(host); err == nil {
		name.Tag, name.Bytes = tagIPAddress, addr.AsSlice()
	}
	names, err := asn1.Marshal([]asn1.RawValue{name})
	if err != nil {
		return nil, err
	}
	c := i.prototype
	c.Signed.Serial = new(big.Int).SetBytes(randomBytes(17))
	c.Signed.Subject = pkix.Name{CommonName: host}.ToRDNSequence()
	c.Signed.Extensions = append(slices.Clip(c.Signed.Extensions), pkix.Extension{Id: oidAlternativeNames, Value: names})
	signed, err := asn1.Marshal(c.Signed)
	if err != nil {
		return nil, err
	}
	signature, err := crypto.SignMessage(i.key, rand.Reader, signed, i.hash)
	if err != nil {
		return nil, err
	}
	c.Signature = asn1.BitString{Bytes: signature, BitLength: 8 * len(signature)}
	der, err := asn1.Marshal(c)
	return &tls.Certificate{Certificate: append([][]byte{der}, i.intermediates...), PrivateKey: i.leafKey}, err
}
