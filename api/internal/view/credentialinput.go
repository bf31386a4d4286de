package view

import (
	"github.com/harepost/harepost/api/internal/fields"
	"github.com/harepost/harepost/internal/credential"
)

// ReadOAuth reads an OAuth2 client from an object of a [fields.SecretBody].
func ReadOAuth(in *fields.Object) *credential.OAuthInput {
	return &credential.OAuthInput{
		TokenURL:     in.Field("token_url").Text(),
		ClientID:     in.Field("client_id").Text(),
		ClientSecret: in.Field("client_secret").Text(),
		GrantType:    in.Field("grant_type").Text(),
		AuthMethod:   in.Field("auth_method").Text(),
		Scopes:       in.Field("scopes").Texts(),
		RefreshToken: in.Field("refresh_token").Text(),
		ExtraParams:  in.Field("extra_params").TextMap(),
		ExtraHeaders: in.Field("extra_headers").TextMap(),
		JWTParams:    readJWT(in.Field("jwt_params")),
	}
}

func readJWT(f fields.Field) *credential.JWTInput {
	if !f.Given() {
		return nil
	}
	in := f.Object()
	return &credential.JWTInput{
		SecretBase64:     in.Field("secret_base64").Text(),
		SigningAlgorithm: in.Field("signing_algorithm").Text(),
		SecretID:         in.Field("secret_id").Text(),
		TokenExpirySecs:  in.Field("token_expiry_secs").AnyInt(),
		Audience:         in.Field("audience").Text(),
		Certificate:      in.Field("certificate").Text(),
		X5T:              in.Field("x5t").Text(),
		X5TS256:          in.Field("x5t_s256").Text(),
	}
}

// ReadTLS reads certificates from an object of a [fields.SecretBody].
func ReadTLS(in *fields.Object) *credential.TLSInput {
	return &credential.TLSInput{Identity: in.Field("identity").Text(), CA: in.Field("ca").Text()}
}
