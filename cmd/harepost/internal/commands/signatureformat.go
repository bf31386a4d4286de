package commands

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/flagvalue"
	"github.com/harepost/harepost/cmd/harepost/internal/remote"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/cmd/harepost/internal/view"
)

// SignatureFormatCmd implements "harepost signature-format".
type SignatureFormatCmd struct {
	Get    signatureFormatGetCmd    `cmd:"" help:"Show the account's own signature format."`
	Set    signatureFormatSetCmd    `cmd:"" help:"Sign requests in a further format, or change it."`
	Delete signatureFormatDeleteCmd `cmd:"" help:"Delete the format and its secret. The standard signature stays."`
}

var signatureFormatRoute = remote.At("/v1/signature-format")

var signatureFormatView = view.Of(printSignatureFormat)

type signatureFormatGetCmd struct {
	remote.AccountFlags `embed:""`
}

// Run shows the format.
func (c *signatureFormatGetCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	return explainNoFormat(c.AccountFlags, signatureFormatView.Show(sh, api, http.MethodGet, signatureFormatRoute, nil))
}

func explainNoFormat(flags remote.AccountFlags, err error) error {
	if errors.Is(err, client.ErrNotFound) {
		return fmt.Errorf("%w: the account has no signature format of its own; set one with `harepost signature-format set%s`", err, flags.AccountFlag())
	}
	return err
}

func printSignatureFormat(sh *terminal.Shell, f client.SignatureFormat) {
	terminal.PrintTitle(sh, f.Header+":", f.Layout)
	terminal.PrintField(sh, "signed text", f.SignedText)
	terminal.PrintField(sh, "hash", f.Hash)
	terminal.PrintField(sh, "encoding", f.Encoding)
	if f.Separator != "" {
		terminal.PrintField(sh, "separator", fmt.Sprintf("%q", f.Separator))
	}
	for _, name := range slices.Sorted(maps.Keys(f.Headers)) {
		terminal.PrintField(sh, "header", name+": "+f.Headers[name])
	}
	secret := "the account's signing secret"
	if f.HasSecret {
		secret = "the format's own"
	}
	terminal.PrintField(sh, "secret", "for sends, "+secret+"; each endpoint has its own")
	terminal.PrintField(sh, "updated", terminal.MomentText(&f.UpdatedAt, time.Now()))
}

type signatureFormatSetCmd struct {
	remote.AccountFlags `embed:""`

	Preset     string   `name:"preset" enum:",stripe,github,shopify" default:"" placeholder:"NAME" help:"Begin with the format of stripe, github or shopify, in place of the stored one."`
	Header     string   `name:"signature-header" placeholder:"NAME" help:"The header that carries the signature."`
	SignedText string   `name:"signed-text" placeholder:"TEMPLATE" help:"The text that is signed, such as '{timestamp}.{body}'. In a new format: {body}."`
	Hash       string   `name:"hash" enum:",sha1,sha256,sha384,sha512" default:"" placeholder:"HASH" help:"sha1, sha256, sha384 or sha512. In a new format: sha256."`
	Encoding   string   `name:"encoding" enum:",hex,hex_upper,base64,base64url" default:"" placeholder:"ENCODING" help:"hex, hex_upper, base64 or base64url. In a new format: hex."`
	Layout     string   `name:"layout" placeholder:"TEMPLATE" help:"The header's value, such as 't={timestamp},v1={signature}'. In a new format: {signature}."`
	Separator  *string  `name:"separator" placeholder:"TEXT" help:"Divides the layout into parts, so that each secret can sign during an overlap. An empty value removes it."`
	Headers    []string `name:"header" short:"H" sep:"none" xor:"headers" placeholder:"NAME:TEMPLATE" help:"A further header; may be repeated. They replace all further headers."`
	NoHeaders  bool     `name:"no-headers" xor:"headers" help:"Remove the further headers."`

	Secret       flagvalue.Secret `name:"secret" xor:"secret" placeholder:"@FILE" help:"Any text that signs sends in this format: @FILE, or - for standard input. The variable may hold the secret itself."`
	RemoveSecret bool             `name:"remove-secret" xor:"secret" help:"Sign sends with the account's signing secret again."`
	Overlap      time.Duration    `name:"overlap" default:"24h" help:"How long a replaced --secret keeps signing, if the format has a separator. Use 0s if it has leaked."`
}

// Help returns the text that kong shows below the usage line.
func (c *signatureFormatSetCmd) Help() string {
	return `Messages and signed sends get this header beside the standard ones. A new format needs --preset or --signature-header. Without --preset, the flags change the stored format.

Templates can have {id}, {event_type}, {method}, {url}, {timestamp}, {timestamp_ms} and {timestamp_iso}. To give an endpoint its old secret, use "harepost endpoints signature-secret set".`
}

// Validate checks the overlap, and that the command changes something.
func (c *signatureFormatSetCmd) Validate() error {
	switch {
	case cmp.Or(c.Preset, c.Header, c.SignedText, c.Hash, c.Encoding, c.Layout, string(c.Secret)) == "" && c.Separator == nil && len(c.Headers) == 0 && !c.NoHeaders && !c.RemoveSecret:
		return errors.New("nothing to change: give a value, such as --preset stripe or --signature-header NAME")
	case c.Preset != "" && c.Separator != nil && *c.Separator == "":
		return errors.New("--separator cannot be empty with --preset: set the preset first, and then remove its separator")
	}
	return flagvalue.CheckOverlap(c.Overlap)
}

// Run stores the format.
func (c *signatureFormatSetCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	spec := client.SignatureFormatSpec{Preset: c.Preset}
	if secret, err := c.Secret.ReadExact(sh, "--secret"); err != nil {
		return err
	} else if secret != "" || c.RemoveSecret {
		spec.Secret, spec.OverlapSeconds = &secret, new(int(c.Overlap.Seconds()))
	}
	if c.Preset == "" {
		var stored client.SignatureFormat
		switch err := api.Call(sh.Ctx, http.MethodGet, signatureFormatRoute, nil, &stored); {
		case err == nil:
			spec.SignatureLayout = stored.SignatureLayout
		case !errors.Is(err, client.ErrNotFound):
			return err
		case c.Header == "":
			return exit.Usagef("the account has no signature format to change: give --preset or --signature-header")
		}
	}
	if err := c.apply(sh, &spec.SignatureLayout); err != nil {
		return err
	}
	return signatureFormatView.Show(sh, api, http.MethodPut, signatureFormatRoute, spec)
}

// apply sets the fields whose flags were given.
func (c *signatureFormatSetCmd) apply(sh *terminal.Shell, f *client.SignatureLayout) (err error) {
	f.Header, f.SignedText, f.Layout = cmp.Or(c.Header, f.Header), cmp.Or(c.SignedText, f.SignedText), cmp.Or(c.Layout, f.Layout)
	f.Hash, f.Encoding, f.Separator = cmp.Or(c.Hash, f.Hash), cmp.Or(c.Encoding, f.Encoding), *cmp.Or(c.Separator, &f.Separator)
	if len(c.Headers) > 0 || c.NoHeaders {
		f.Headers, err = flagvalue.ReadHeaders(sh, c.Headers)
	}
	return err
}

type signatureFormatDeleteCmd struct {
	remote.AccountFlags `embed:""`
	Yes                 bool `name:"yes" short:"y" help:"Skip the confirmation prompt. Required when not on a terminal."`
}

// Run deletes the format after the user has confirmed it.
func (c *signatureFormatDeleteCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	if err := sh.Confirm(c.Yes, "This would delete the signature format and its secret. Receivers that verify only that format would refuse all requests."); err != nil {
		return err
	}
	return explainNoFormat(c.AccountFlags, view.Line("the signature format is deleted").Show(sh, api, http.MethodDelete, signatureFormatRoute, nil))
}
