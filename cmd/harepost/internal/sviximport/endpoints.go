package sviximport

import (
	"cmp"
	"context"
	"fmt"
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
	settings      settings
	lacking       []part // the settings that the copy does not have
}

// hasHiddenKey reports whether Secret is only the public half of an Ed25519 key.
func (e *endpoint) hasHiddenKey() bool { return strings.HasPrefix(e.Secret, "whpk_") }

// hasHiddenFields reports whether the import's request for e lacks a value.
func (e *endpoint) hasHiddenFields() bool { return e.hasHiddenKey() || len(e.hiddenHeaders) > 0 }

// isComplete reports whether a copy of e would make the same requests as the source.
func (e *endpoint) isComplete() bool {
	return !e.hasHiddenFields() && !slices.ContainsFunc(e.lacking, isRequired)
}

// unfinishedMark is the key in the metadata of a copy that is disabled until it has its settings.
const unfinishedMark = "harepost-import"

func isUnfinished(e *svixapi.Endpoint) bool { return e != nil && e.Metadata[unfinishedMark] != "" }

// marked returns a copy of metadata with or without unfinishedMark.
func marked(metadata map[string]string, unfinished bool) map[string]string {
	metadata = maps.Collect(maps.All(metadata))
	delete(metadata, unfinishedMark)
	if unfinished {
		metadata[unfinishedMark] = "unfinished"
	}
	return metadata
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
	e.FilterTypes, e.Metadata = nil, marked(e.Metadata, false)
	key, _ := secret["key"].(string)
	return &endpoint{Endpoint: e, Secret: key, Headers: headers.Headers, hiddenHeaders: sorted(headers.Sensitive)}, nil
}

// readSource is readEndpoint for the source. It also reads the settings.
func (im *importer) readSource(ctx context.Context, app string, listed svixapi.Endpoint) (*endpoint, error) {
	e, err := readEndpoint(ctx, im.Source, app, listed)
	if err == nil {
		e.settings, err = readSettings(ctx, im.Source, app, &listed, im.reportWithheldSetting)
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
		return false, im.finish(ctx, s, present, false)
	}
	e, err := im.readSource(ctx, app, listed)
	// A lasting 500, such as for a secret that cannot be decrypted, must not block the others.
	if svixapi.HasStatus(err, http.StatusNotFound, http.StatusInternalServerError) {
		im.fail(s, unreadable, err)
		return false, nil
	} else if err != nil {
		return false, fromSource(listed.ID, err)
	}
	had, err := im.readPresent(ctx, app, present)
	if err != nil {
		return false, err
	}
	if im.Overwrite {
		im.reportSurplus(s, &e.settings, &had)
	}
	var pending []part
	pending, e.lacking = im.divide(s, im.parts(e, &had, im.Secrets[e.ID]))
	switch filled := im.Secrets.fill(*e); {
	case present != nil && !filled.isComplete():
		return false, im.review(ctx, s, e, present, pending)
	case !keep || e.hasHiddenFields():
		return im.writeEndpoint(ctx, s, filled, present, pending, added)
	case isUnfinished(present) || slices.ContainsFunc(pending, func(p part) bool { return p.supplied }):
		return false, im.resume(ctx, s, e, present, pending)
	}
	// The user may have disabled the copy, and removed settings from it.
	im.reportParts(s, slices.DeleteFunc(pending, func(p part) bool { return p.optional }))
	im.count(s, Counts{Kept: 1})
	return false, nil
}

// writeEndpoint creates or replaces an endpoint with its pending parts. present may be nil.
func (im *importer) writeEndpoint(ctx context.Context, s Subject, e *endpoint, present *svixapi.Endpoint, pending []part, added int) (written bool, err error) {
	if err := im.ensureEventTypes(ctx, e.EventTypes); err != nil {
		return false, err
	}
	request := *e
	request.TrustURL, request.Features = im.TrustURLs || im.keepsRestriction && !e.Restricted, nil
	request.Approved = nil // with TrustURLs, the user approves every URL
	if im.keepsRestriction {
		request.Approved = cmp.Or(e.Approved, new(false))
	}
	if e.hasHiddenKey() {
		request.Secret = fanout.NewSecret(true)
	}
	path := "/import" + svixapi.EndpointPath(s.App, e.ID)
	if im.DryRun {
		path += "?earlier=" + strconv.Itoa(added)
	}
	// A copy that keeps its URL can take the parts as it is, and so misses no message.
	if len(pending) > 0 && (present == nil || present.URL != e.URL) {
		request.Disabled, request.Metadata = true, marked(e.Metadata, true)
		if written, err = im.put(ctx, s, path, request, nil); !written {
			return false, err
		}
	}
	refused, err := im.writeParts(ctx, s, pending)
	if err != nil {
		return false, err
	}
	e.lacking = append(e.lacking, refused...)
	request.Disabled, request.Metadata = e.Disabled || !e.isComplete(), marked(e.Metadata, slices.ContainsFunc(e.lacking, isRequired))
	if written, err = im.write(ctx, s, path, request); written {
		im.reportResult(s, e)
	}
	return written, err
}

// resume gives a disabled copy its pending parts and enables it. It keeps the copy's own fields.
func (im *importer) resume(ctx context.Context, s Subject, e *endpoint, present *svixapi.Endpoint, pending []part) (err error) {
	if e.lacking, err = im.writeParts(ctx, s, pending); err != nil {
		return err
	}
	counts := Counts{Kept: 1}
	if e.isComplete() {
		if err := im.finish(ctx, s, present, !e.Disabled); err != nil {
			return err
		}
		counts = Counts{Copied: 1}
	}
	im.count(s, counts)
	im.reportResult(s, e)
	return nil
}

// finish removes the mark from a copy, if it has one, and can enable it in the same request.
func (im *importer) finish(ctx context.Context, s Subject, present *svixapi.Endpoint, enable bool) error {
	change := map[string]any{}
	if isUnfinished(present) {
		change["metadata"] = marked(present.Metadata, false)
	}
	if enable {
		change["disabled"] = false
	}
	if len(change) == 0 || im.DryRun {
		return nil
	}
	path := svixapi.EndpointPath(s.App, s.Endpoint)
	if _, err := im.Destination.Do(ctx, http.MethodPatch, path, change, nil); err != nil {
		return fmt.Errorf("PATCH %s: %w", path, err)
	}
	return nil
}

// review reports the work that is left for the earlier copy of an incomplete endpoint. An unfinished
// copy first gets its pending parts.
func (im *importer) review(ctx context.Context, s Subject, e *endpoint, listed *svixapi.Endpoint, pending []part) error {
	present, err := readEndpoint(ctx, im.Destination, s.App, *listed)
	if err != nil {
		return err
	}
	if isUnfinished(listed) && listed.Disabled {
		refused, err := im.writeParts(ctx, s, pending)
		if e.lacking, pending = append(e.lacking, refused...), nil; err == nil && !slices.ContainsFunc(e.lacking, isRequired) {
			err = im.finish(ctx, s, listed, false)
		}
		if err != nil {
			return err
		}
	}
	im.count(s, Counts{Kept: 1})
	changed := differences(e, present)
	for _, p := range pending {
		if !p.present && !p.optional {
			e.lacking = append(e.lacking, p)
		}
		if !p.present || p.differs || !p.supplied { // the others cannot be compared
			changed = append(changed, p.name)
		}
	}
	if im.Overwrite && len(changed) > 0 {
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
func differences(source, present *endpoint) []string {
	return unequal(map[string]bool{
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
	})
}

// unequal returns the sorted names whose value is false.
func unequal(isSame map[string]bool) (names []string) {
	for name, same := range isSame {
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
