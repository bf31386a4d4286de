package svixcmd

import (
	"net/http"
	"strings"

	"github.com/harepost/harepost/cmd/harepost/internal/credentialcmd"
	"github.com/harepost/harepost/cmd/harepost/internal/remote"
	"github.com/harepost/harepost/cmd/harepost/internal/svixapi"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
)

// originFlag holds the flag that says where an endpoint's credential may go.
type originFlag struct {
	Origins []string `name:"origin" placeholder:"ORIGIN" help:"An origin that may get the credential, such as https://*.example.com; may be repeated. Default: only that of the endpoint's URL."`
}

type endpointsOAuthCmd struct {
	Show   oauthShowCmd   `cmd:"" help:"Show an endpoint's OAuth2 client, without its secrets."`
	Set    oauthSetCmd    `cmd:"" help:"Send an endpoint's requests with an OAuth2 token. It replaces the whole client."`
	Remove oauthRemoveCmd `cmd:"" help:"Delete an endpoint's OAuth2 client."`
}

var oauthSetting = setting[svixapi.Setting[svixapi.OAuth]]{"oauth", func(sh *terminal.Shell, _ endpointArgs, s svixapi.Setting[svixapi.OAuth]) {
	printState(sh, "oauth", s.Enabled)
	if s.Enabled {
		terminal.PrintField(sh, "origins", strings.Join(s.Config.Origins, " "))
		credentialcmd.PrintOAuth(sh, s.Config.Native())
	}
}}

// printState prints the first line of a setting that an endpoint may lack.
func printState(sh *terminal.Shell, name string, enabled bool) {
	if enabled {
		terminal.PrintTitle(sh, name, "enabled")
	} else {
		terminal.PrintTitle(sh, name, "none")
	}
}

type oauthShowCmd struct {
	endpointArgs `embed:""`
}

// Run shows the client.
func (c *oauthShowCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	return oauthSetting.show(sh, api, c.endpointArgs)
}

type oauthSetCmd struct {
	endpointArgs `embed:""`
	OAuth        credentialcmd.OAuthFlags `embed:""`
	originFlag   `embed:""`
}

// Run replaces the client.
func (c *oauthSetCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	spec, err := c.OAuth.Read(sh)
	if err != nil {
		return err
	}
	return credentialcmd.NameFlag(oauthSetting.change(sh, api, c.endpointArgs, http.MethodPut, svixapi.OAuthOf(spec, c.Origins)))
}

type oauthRemoveCmd struct {
	removeArgs `embed:""`
}

// Run deletes the client after the user has confirmed it.
func (c *oauthRemoveCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	if err := c.confirm(sh, "This would delete the endpoint's OAuth2 client with its secrets. Its requests would have no token."); err != nil {
		return err
	}
	return oauthSetting.change(sh, api, c.endpointArgs, http.MethodDelete, nil)
}

type endpointsMTLSCmd struct {
	Show   mtlsShowCmd   `cmd:"" help:"Show an endpoint's client certificate and CAs."`
	Set    mtlsSetCmd    `cmd:"" help:"Set an endpoint's client certificate, its CAs or both. What you omit is kept, unless --ca comes alone with --origin."`
	Remove mtlsRemoveCmd `cmd:"" help:"Delete an endpoint's client certificate and CAs."`
}

var mtlsSetting = setting[svixapi.Setting[svixapi.MTLS]]{"mtls", func(sh *terminal.Shell, _ endpointArgs, s svixapi.Setting[svixapi.MTLS]) {
	printState(sh, "mtls", s.Enabled)
	if s.Enabled {
		terminal.PrintField(sh, "origins", strings.Join(s.Config.Origins, " "))
		credentialcmd.PrintMTLS(sh, s.Config.Native())
	}
}}

type mtlsShowCmd struct {
	endpointArgs `embed:""`
}

// Run shows the certificates.
func (c *mtlsShowCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	return mtlsSetting.show(sh, api, c.endpointArgs)
}

type mtlsSetCmd struct {
	endpointArgs `embed:""`
	MTLS         credentialcmd.MTLSFlags `embed:""`
	originFlag   `embed:""`
}

// Run replaces the given certificates.
func (c *mtlsSetCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	spec, err := c.MTLS.Read(sh)
	if err != nil {
		return err
	}
	if spec.Identity == "" && spec.CA != "" && len(c.Origins) == 0 { // this route keeps the client certificate
		if err := api.Call(sh.Ctx, http.MethodPut, c.endpointRoute().Sub("/ca"), fields{"cert": spec.CA}, nil); err != nil {
			return credentialcmd.NameFlag(err)
		}
		return mtlsSetting.show(sh, api, c.endpointArgs)
	}
	return credentialcmd.NameFlag(mtlsSetting.change(sh, api, c.endpointArgs, http.MethodPut, svixapi.MTLSSpec{Identity: spec.Identity, CA: spec.CA, Origins: c.Origins}))
}

type mtlsRemoveCmd struct {
	removeArgs `embed:""`
}

// Run deletes the certificates after the user has confirmed it.
func (c *mtlsRemoveCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	if err := c.confirm(sh, "This would delete the endpoint's client certificate with its private key, and its CAs."); err != nil {
		return err
	}
	return mtlsSetting.change(sh, api, c.endpointArgs, http.MethodDelete, nil)
}
