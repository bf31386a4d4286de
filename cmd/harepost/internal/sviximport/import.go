package sviximport

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"sync"

	"github.com/harepost/harepost/cmd/harepost/internal/svixapi"
	"github.com/harepost/harepost/internal/apicall"
)

// Options configure an import.
type Options struct {
	Source, Destination *svixapi.Client

	Concurrency int  // applications copied concurrently; at least 1
	Overwrite   bool // replace the objects that the destination has
	DryRun      bool // let the destination check the objects, and store none
	TrustURLs   bool // the endpoints may reach the server's --egress-allow
	Secrets     Secrets

	// Progress is called after each object, never concurrently.
	Progress func(Totals)
}

// A SourceError is a failed request to the source. Other errors come from the destination.
type SourceError struct{ error }

// Unwrap returns the request's error.
func (e SourceError) Unwrap() error { return e.error }

func fromSource(what string, err error) error {
	if err == nil {
		return nil
	}
	return SourceError{fmt.Errorf("read %s: %w", what, err)}
}

type importer struct {
	Options
	*recorder
	eventTypes sync.Map              // name to a func() error that ensures that the destination has the type
	unchecked  sync.Map              // the details that reportUnchecked has reported
	options    func() map[string]any // see readOptions

	nameUnreachable  func(s Subject, why string) // of an endpoint that was copied
	keepsRestriction bool                        // each copy is restricted if its source is, whatever TrustURLs is, and its script keeps its author
}

func newImporter(ctx context.Context, o Options) *importer {
	im := &importer{Options: o, recorder: &recorder{onProgress: o.Progress}}
	im.nameUnreachable = func(s Subject, why string) {
		im.report(s, unreachable, why, "if the URL is your own, run "+s.command("update", "--target URL --trust-target"))
	}
	im.options = sync.OnceValue(func() map[string]any { return im.readOptions(ctx) })
	return im
}

// Run imports everything. A problem with one object is listed in the summary, and the import
// continues. After an error, the summary covers the work so far.
func Run(ctx context.Context, o Options) (Summary, error) {
	im := newImporter(ctx, o)
	err := im.run(ctx)
	return Summary{Finished: err == nil, DryRun: o.DryRun, Totals: im.totals, Problems: im.sortedProblems()}, err
}

func (im *importer) run(ctx context.Context) error {
	if err := probe(ctx, *im.Source); err != nil {
		return SourceError{err}
	}
	if err := probe(ctx, *im.Destination); err != nil {
		return err
	}
	if err := im.reportOrganization(ctx); err != nil {
		return err
	}
	if err := im.copyEventTypes(ctx); err != nil {
		return err
	}
	return im.copyApps(ctx)
}

// probe checks a server's URL and token. It retries little, so that a mistake is reported quickly.
func probe(ctx context.Context, server svixapi.Client) error {
	server.Retries = min(server.Retries, 2)
	return server.Get(ctx, "/app?limit=1", new(svixapi.Page[svixapi.App]))
}

func (im *importer) copyApps(ctx context.Context) error {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	apps := make(chan svixapi.App)
	var workers sync.WaitGroup
	for range im.Concurrency {
		workers.Go(func() {
			for app := range apps {
				if err := im.copyApp(ctx, app); err != nil {
					fail(fmt.Errorf("%s: %w", app.ID, err))
				}
			}
		})
	}
	// In ascending order, the list includes applications that are created during the import.
	for page, err := range svixapi.Pages[svixapi.App](ctx, im.Source, "/app", url.Values{"order": {"ascending"}}, 0) {
		if err != nil {
			fail(fromSource("the applications", err))
			break
		}
		for _, app := range page.Data {
			apps <- app // after a failure, the workers' requests return immediately
		}
	}
	close(apps)
	workers.Wait()
	return context.Cause(ctx)
}

// copyApp copies an application and its endpoints.
func (im *importer) copyApp(ctx context.Context, app svixapi.App) error {
	path, subject := svixapi.AppPath(app.ID), Subject{App: app.ID}
	endpoints, err := svixapi.All[svixapi.Endpoint](ctx, im.Source, path+"/endpoint", nil)
	if svixapi.HasStatus(err, http.StatusNotFound) {
		im.fail(subject, unreadable, err)
		return nil
	} else if err != nil {
		return fromSource("the endpoints", err)
	}
	// Harepost lists a polling endpoint as a destination too.
	isEndpoint := func(o listed) bool {
		return slices.ContainsFunc(endpoints, func(e svixapi.Endpoint) bool { return e.ID == o.ID })
	}
	for _, c := range appCollections {
		if err := im.reportCollection(ctx, subject, c, isEndpoint); err != nil {
			return err
		}
	}
	for _, e := range endpoints {
		if e.Polling {
			p := pollingProblem(app.ID, e)
			im.report(p.Subject, p.Kind, p.Detail, p.Action)
		}
	}
	present, err := svixapi.All[svixapi.Endpoint](ctx, im.Destination, path+"/endpoint", nil)
	switch {
	case err != nil && !svixapi.HasStatus(err, http.StatusNotFound):
		return err
	case err == nil && !im.Overwrite:
		im.count(subject, Counts{Kept: 1})
	default:
		app.ThrottleRate, app.RateLimit = cmp.Or(app.ThrottleRate, app.RateLimit), 0
		if written, err := im.write(ctx, subject, "/import"+path, app); err != nil {
			return err
		} else if !written {
			for _, e := range endpoints {
				im.fail(endpointSubject(app.ID, e), refused, errors.New("its application was refused"))
			}
			return nil
		}
	}
	return im.copyEndpoints(ctx, app.ID, endpoints, present)
}

// write stores and counts one object. A refusal of only this object is reported, and no error.
func (im *importer) write(ctx context.Context, s Subject, path string, object any) (written bool, err error) {
	var stored map[string]any
	if written, err = im.put(ctx, s, path, object, &stored); written {
		im.count(s, Counts{Copied: 1})
	}
	if why, ok := stored["unreachable"].(string); ok {
		im.nameUnreachable(s, why)
	}
	return written, err
}

// put is like write, but counts the object only if it is refused.
func (im *importer) put(ctx context.Context, s Subject, path string, object, out any) (written bool, err error) {
	if im.DryRun {
		path = "/dry-run" + path
	}
	switch _, err = im.Destination.Do(ctx, http.MethodPut, path, object, out); {
	case isRefusal(err):
		im.fail(s, refused, err)
		return false, nil
	case err != nil:
		return false, fmt.Errorf("PUT %s: %w", path, err)
	}
	return true, nil
}

// isRefusal reports whether the destination has refused a request for its content.
func isRefusal(err error) bool {
	return errors.Is(err, apicall.ErrPath) ||
		svixapi.HasStatus(err, http.StatusBadRequest, http.StatusConflict, http.StatusRequestEntityTooLarge, http.StatusUnprocessableEntity)
}
