package sviximport

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"slices"

	"github.com/harepost/harepost/cmd/harepost/internal/svixapi"
	"github.com/harepost/harepost/internal/textfile"
)

// settings are what an endpoint asks for beside its own fields, as far as a server shows them.
type settings struct {
	script svixapi.Transformation
	filter json.RawMessage
	order  svixapi.Order
	oauth  *svixapi.OAuth

	hasIdentity    bool
	ca             string   // PEM
	caFingerprints []string // sorted
	tlsOrigins     []string
	tlsByCustomer  bool

	hasSignatureSecret bool
}

// A settingsReader reads the settings of one endpoint. After an error it makes no more requests.
type settingsReader struct {
	server     *svixapi.Client
	path       string
	onWithheld func(name, option string) // option is the organization's setting that offers the feature
	err        error
}

// get decodes the first of the routes that the server has, and reports whether there is one.
func (r *settingsReader) get(ctx context.Context, out any, name, option string, routes ...string) bool {
	withheld := false
	for _, route := range routes {
		if r.err != nil {
			return false
		}
		switch err := r.server.Get(ctx, r.path+route, out); {
		case err == nil:
			return true
		case isWithheld(err):
			withheld = true
		case !isAbsent(err):
			r.err = err
		}
	}
	if withheld {
		r.onWithheld(name, option)
	}
	return false
}

// A wrapped is a setting in either of Svix's shapes: {"enabled", "config"}, or the bare config on a
// route that responds with 404 without one.
type wrapped[T any] struct {
	enabled bool
	config  T
}

// UnmarshalJSON reads either shape.
func (w *wrapped[T]) UnmarshalJSON(text []byte) error {
	var outer struct {
		Enabled *bool
		Config  json.RawMessage
	}
	if err := json.Unmarshal(text, &outer); err != nil {
		return err
	}
	w.enabled = *cmp.Or(outer.Enabled, new(!bytes.Equal(text, []byte("null"))))
	if outer.Config != nil {
		text = outer.Config
	}
	return json.Unmarshal(text, &w.config)
}

// readSettings reads the settings of an endpoint of a list.
func readSettings(ctx context.Context, server *svixapi.Client, app string, e *svixapi.Endpoint, onWithheld func(name, option string)) (s settings, err error) {
	r := settingsReader{server: server, path: svixapi.EndpointPath(app, e.ID), onWithheld: onWithheld}
	r.get(ctx, &s.script, "transformation", "enableTransformations", "/transformation")

	var client wrapped[svixapi.OAuth]
	if r.get(ctx, &client, "OAuth client", "enableEndpointOauthConfig", "/oauth-config", "/oauth") && client.enabled {
		s.oauth = &client.config
	}
	var tls wrapped[svixapi.MTLS]
	if r.get(ctx, &tls, "client certificate", "enableEndpointMtlsConfig", "/mtls-config", "/mtls") && tls.enabled {
		// Svix shows no field, and Harepost also enables the setting for a CA alone.
		s.hasIdentity, s.tlsOrigins = len(tls.config.Certificates) > 0 || len(tls.config.CA) == 0, tls.config.Origins
		s.tlsByCustomer = tls.config.ByCustomer
	}
	var ca struct{ Cert string }
	if r.get(ctx, &ca, "own CA", "enableEndpointMtlsConfig", "/ca") && ca.Cert != "" {
		s.ca = ca.Cert
		blocks, _ := textfile.PEM([]byte(s.ca)) // the destination refuses it with the same reason
		for block, rest := pem.Decode(blocks); block != nil; block, rest = pem.Decode(rest) {
			s.caFingerprints = append(s.caFingerprints, fmt.Sprintf("%x", sha256.Sum256(block.Bytes)))
		}
	}
	slices.Sort(s.caFingerprints)

	// Only Harepost has the rest, and it names them in the list.
	var f svixapi.Filter
	if slices.Contains(e.Features, "filter") && r.err == nil {
		r.err = server.Get(ctx, r.path+"/filter", &f)
		if f.Filter != nil {
			s.filter = *f.Filter
		}
	}
	if slices.Contains(e.Features, "order") && r.err == nil {
		r.err = server.Get(ctx, r.path+"/order", &s.order)
	}
	s.hasSignatureSecret = slices.Contains(e.Features, "signature-secret")
	return s, r.err
}

// readPresent reads the settings of an endpoint in the destination. e may be nil.
func (im *importer) readPresent(ctx context.Context, app string, e *svixapi.Endpoint) (s settings, err error) {
	if e == nil {
		return s, nil
	}
	var withheld error
	s, err = readSettings(ctx, im.Destination, app, e, func(name, _ string) {
		withheld = fmt.Errorf("the server refuses to show the %s of %s", name, e.ID)
	})
	return s, cmp.Or(err, withheld)
}
