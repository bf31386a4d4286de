package engine

import (
	"github.com/harepost/harepost/engine/internal/delivery/transform"
	"github.com/harepost/harepost/engine/internal/objects/catalog"
	"github.com/harepost/harepost/engine/internal/operations/receivers"
	"github.com/harepost/harepost/engine/internal/stored/record"
	"github.com/harepost/harepost/internal/credential"
	"github.com/harepost/harepost/internal/filter"
	"github.com/harepost/harepost/internal/script"
	"github.com/harepost/harepost/internal/sigformat"
)

// Types that the methods of Receivers take or return, and that an endpoint has.
type (
	SecretChange      = receivers.SecretChange
	Certificate       = receivers.Certificate
	CertificateHolder = catalog.Holder
	EndpointOrder     = receivers.OrderStatus

	StoredCredential  = credential.Stored
	Credential        = credential.Credential
	CredentialScope   = credential.Scope
	CredentialOrigins = credential.Origins
	CredentialParty   = credential.Party
	OAuthCredential   = credential.OAuth
	OAuthAssertions   = credential.JWTOptions
	TLSCredential     = credential.TLS

	StoredSignatureFormat = record.SignatureFormat
	SignatureFormat       = sigformat.Format
	SignedRequest         = sigformat.Request

	PayloadFilter = filter.Filter
	FilterEvent   = filter.Event
	Script        = script.Script
	ScriptResult  = script.Result
	ScriptOutput  = transform.Output
)
