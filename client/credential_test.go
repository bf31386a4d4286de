package client_test

import (
	"errors"
	"slices"
	"testing"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/must"
)

func checkCredentials(t *testing.T, operator, c *client.Client) {
	ctx, authority := t.Context(), cmdtest.NewAuthority(t)
	cert, key, _ := authority.Pair()
	spec := client.CredentialSpec{
		Origins: []string{"https://127.0.0.1:9999"},
		OAuth:   &client.OAuthSpec{OAuthClient: client.OAuthClient{TokenURL: cmdtest.RefusingURL(), ClientID: "shop", Scopes: []string{"a"}}, ClientSecret: "s"},
		MTLS:    &client.MTLSSpec{Identity: string(cert) + string(key), CA: string(authority.PEM)},
	}
	_, err := c.PutCredential(ctx, "bank", spec)
	must.NoError(t, err)
	got, err := c.Credential(ctx, "bank")
	must.NoError(t, err)
	if got.OAuth.ClientID != "shop" || got.OAuth.GrantType != "client_credentials" || !slices.Equal(got.Origins, spec.Origins) ||
		len(got.MTLS.Certificates) != 1 || !got.MTLS.CA[0].ExpiresAt.Equal(authority.Cert.NotAfter) {
		t.Errorf("got %+v, %+v, %+v", got, got.OAuth, got.MTLS)
	}
	spec.MTLS = nil
	_, err = c.PutCredential(ctx, "erp", spec)
	must.NoError(t, err)
	first, err := c.CredentialsPage(ctx, 1, "")
	must.NoError(t, err)
	if second, err := c.CredentialsPage(ctx, 1, *first.NextCursor); err != nil || second.Data[0].Name != "erp" || second.Data[0].MTLS != nil {
		t.Errorf("the second page: %+v, %v", second, err)
	}

	receipt, err := c.Send(ctx, client.Send{Target: spec.Origins[0], Credential: "bank", DelayMS: waiting.DelayMS})
	must.NoError(t, err)
	d, err := c.Delivery(ctx, receipt.QueueID)
	same(t, d.Credential, err, "bank")

	for _, list := range []struct {
		client  *client.Client
		options client.ExpiryOptions
		want    int
	}{{c, client.ExpiryOptions{}, 1}, {c, client.ExpiryOptions{WithinDays: new(0)}, 0}, {operator, client.ExpiryOptions{AllAccounts: true}, 1}} {
		got, err := list.client.ExpiringCertificates(ctx, list.options)
		if err != nil || got.Total != list.want || list.want > 0 && got.Data[0].Credential != "bank" {
			t.Errorf("%+v: got %+v, %v", list.options, got, err)
		}
	}
	for caller, all := range map[*client.Client]bool{c: false, operator: true} {
		got, err := caller.Conditions(ctx, client.ConditionOptions{AllAccounts: all, Kind: "certificate_expiring", Limit: 1})
		if err != nil || len(got.Data) != 1 || got.Data[0].Subject.ID != "bank" || got.Data[0].NextStep.Command == "" || len(got.Kinds) == 0 {
			t.Errorf("the conditions (of all accounts: %t): got %+v, %v", all, got, err)
		}
	}

	for stored, err := range c.Credentials(ctx) {
		must.NoError(t, errors.Join(err, c.DeleteCredential(ctx, stored.Name)))
	}
	if _, err := c.Credential(ctx, "erp"); !errors.Is(err, client.ErrNotFound) {
		t.Errorf("after the deletion: %v", err)
	}
}

func checkSignatureFormat(t *testing.T, c *client.Client) {
	ctx := t.Context()
	put := func(spec client.SignatureFormatSpec, wantSecret bool, wantHeaders int) client.SignatureFormat {
		t.Helper()
		_, err := c.PutSignatureFormat(ctx, spec)
		must.NoError(t, err)
		f, err := c.SignatureFormat(ctx)
		if err != nil || f.Header != "X-Hub-Signature-256" || f.HasSecret != wantSecret || len(f.Headers) != wantHeaders {
			t.Errorf("after %+v: got %+v, %v", spec, f, err)
		}
		return f
	}
	stored := put(client.SignatureFormatSpec{Preset: "github", Secret: new("any text"), OverlapSeconds: new(0)}, true, 2)
	put(client.SignatureFormatSpec{SignatureLayout: stored.SignatureLayout}, true, 2)
	put(client.SignatureFormatSpec{Preset: "github", SignatureLayout: client.SignatureLayout{Headers: map[string]string{}}, Secret: new("")}, false, 0)
	must.NoError(t, c.DeleteSignatureFormat(ctx))
	if _, err := c.SignatureFormat(ctx); !errors.Is(err, client.ErrNotFound) {
		t.Errorf("after the deletion: %v", err)
	}
}
