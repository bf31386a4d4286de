package sviximport

import (
	"cmp"
	"context"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/harepost/harepost/cmd/harepost/internal/svixapi"
	"github.com/harepost/harepost/engine/fanout"
)

// An endpoint has everything that is known about an endpoint. Its JSON is the import's request.
type endpoint struct {
	svixapi.Endpoint
	Secret   string            `json:"secret"`
	Headers  map[string]string `json:"headers,omitempty"`
	TrustURL bool              `json:"trustUrl,omitempty"`

	hiddenHeaders []string // names of the headers whose values are unknown
	lost          []*setting
}

// hasHiddenKey reports whether Secret is only the public half of an Ed25519 key.
func (e *endpoint) hasHiddenKey() bool { return strings.HasPrefix(e.Secret, "whpk_") }

// isComplete reports whether a copy of e would make the same requests as the source.
func (e *endpoint) isComplete() bool {
	return !e.hasHiddenKey() && len(e.hiddenHeaders) == 0 && len(e.lost) == 0
}

// readEndpoint adds the secret and headers to an endpoint of a list, and resolves old field names.
func readEndpoint(ctx context.Context, server *svixapi.Client, app string, e svixapi.Endpoint) (*endpoint, error) {
	var secret map[string]any // a missing key must not end the import: the destination refuses the endpoint
	var headers svixapi.Headers
	path := svixapi.EndpointPath(app, e.ID)
	if err := server.Get(ctx, path+"/secret", &secret); err != nil {
		return nil, err
	}
	if err := server.Get(ctx, path+"/headers", &headers); err != nil {
		return nil, err
	}
	for _, name := range headers.Sensitive {
		delete(headers.Headers, name) // never copy a masked value
	}
	e.ThrottleRate, e.RateLimit = cmp.Or(e.ThrottleRate, e.RateLimit), 0
	if len(e.EventTypes) == 0 {
		e.EventTypes = e.FilterTypes
	}
	e.FilterTypes = nil
	key, _ := secret["key"].(string)
	return &endpoint{Endpoint: e, Secret: key, Headers: headers.Headers, hiddenHeaders: sorted(headers.Sensitive)}, nil
}

// readSource is readEndpoint for the source. It also looks for the settings that are not copied.
func (im *importer) readSource(ctx context.Context, app string, listed svixapi.Endpoint) (*endpoint, error) {
	e, err := readEndpoint(ctx, im.Source, app, listed)
	if err == nil {
		e.lost, err = im.readSettings(ctx, svixapi.EndpointPath(app, e.ID))
	}
	return e, err
}

// copyEndpoints copies an application's endpoints. present lists those in the destination.
func (im *importer) copyEndpoints(ctx context.Context, app string, endpoints, present []svixapi.Endpoint) error {
	unmatched := make(map[string]*svixapi.Endpoint, len(present))
	for _, e := range present {
		unmatched[e.ID] = &e
	}
	added := 0
	for _, e := range endpoints {
		written, err := im.copyEndpoint(ctx, app, e, unmatched[e.ID], added)
		if err != nil {
			return err
		}
		if written && unmatched[e.ID] == nil {
			added++
		}
		delete(unmatched, e.ID)
	}
	for _, e := range unmatched {
		s := endpointSubject(app, *e)
		im.report(s, notInSource, "the source does not have this endpoint", "if it was deleted there, run "+s.command("delete", ""))
	}
	return nil
}

// copyEndpoint copies one endpoint. present is its earlier copy, or nil. added counts the
// endpoints that this run has added to the application.
func (im *importer) copyEndpoint(ctx context.Context, app string, listed svixapi.Endpoint, present *svixapi.Endpoint, added int) (written bool, err error) {
	s := endpointSubject(app, listed)
	keep := present != nil && !im.Overwrite
	if keep && !present.Disabled { // an earlier run leaves an incomplete endpoint disabled
		im.count(s, Counts{Kept: 1})
		return false, nil
	}
	e, err := im.readSource(ctx, app, listed)
	// A lasting 500, such as for a secret that cannot be decrypted, must not block the others.
	if svixapi.HasStatus(err, http.StatusNotFound, http.StatusInternalServerError) {
		im.fail(s, unreadable, err)
		return false, nil
	} else if err != nil {
		return false, fromSource(listed.ID, err)
	}
	if keep && e.isComplete() {
		im.count(s, Counts{Kept: 1})
		return false, nil
	}
	filled := im.Secrets.fill(*e)
	if present != nil && !filled.isComplete() {
		return false, im.review(ctx, s, e, *present)
	}
	return im.writeEndpoint(ctx, s, filled, added)
}

func (im *importer) writeEndpoint(ctx context.Context, s Subject, e *endpoint, added int) (written bool, err error) {
	if err := im.ensureEventTypes(ctx, e.EventTypes); err != nil {
		return false, err
	}
	request := *e
	request.TrustURL = im.TrustURLs
	request.Disabled = e.Disabled || !e.isComplete()
	if e.hasHiddenKey() {
		request.Secret = fanout.NewSecret(true)
	}
	path := "/import" + svixapi.EndpointPath(s.App, e.ID)
	if im.DryRun {
		path += "?earlier=" + strconv.Itoa(added)
	}
	if written, err = im.write(ctx, s, path, request); written && !e.isComplete() {
		im.reportIncomplete(s, e)
	}
	return written, err
}

// review reports the work that is left for the earlier copy of an incomplete endpoint.
func (im *importer) review(ctx context.Context, s Subject, e *endpoint, listed svixapi.Endpoint) error {
	present, err := readEndpoint(ctx, im.Destination, s.App, listed)
	if err != nil {
		return err
	}
	im.count(s, Counts{Kept: 1})
	if changed := differences(e, present); im.Overwrite && len(changed) > 0 {
		im.report(s, notReplaced, "not replaced, because it cannot be copied whole; the source differs in: "+strings.Join(changed, ", "),
			"make these changes with `harepost endpoints`, or give all its hidden values in --secrets")
	}
	e.hiddenHeaders = slices.DeleteFunc(e.hiddenHeaders, func(name string) bool { return containsFold(present.hiddenHeaders, name) })
	if !present.Disabled { // by enabling it, the user has accepted a new key and the lost settings
		im.reportHeaders(s, e)
		return nil
	}
	if present.Secret == e.Secret {
		e.Secret = "" // the user has entered the private key
	}
	im.reportIncomplete(s, e)
	return nil
}

// differences names the known settings in which the copy of an incomplete endpoint differs.
func differences(source, present *endpoint) (names []string) {
	for name, same := range map[string]bool{
		"url":         source.URL == present.URL,
		"uid":         source.UID == present.UID,
		"description": source.Description == present.Description,
		"disabled":    !source.Disabled || present.Disabled,
		"event types": slices.Equal(sorted(source.EventTypes), sorted(present.EventTypes)),
		"channels":    slices.Equal(sorted(source.Channels), sorted(present.Channels)),
		"rate":        source.ThrottleRate == present.ThrottleRate,
		"metadata":    maps.Equal(source.Metadata, present.Metadata),
		"headers":     maps.Equal(source.Headers, present.Headers),
		"secret":      source.hasHiddenKey() || source.Secret == present.Secret,
	} {
		if !same {
			names = append(names, name)
		}
	}
	return sorted(names)
}

func sorted(list []string) []string { return slices.Sorted(slices.Values(list)) }

func containsFold(names []string, name string) bool {
	return slices.ContainsFunc(names, func(n string) bool { return strings.EqualFold(n, name) })
}
