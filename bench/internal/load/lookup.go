package load

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/client"
)

// A State is what a server knows of an accepted send.
type State int

// The states.
const (
	Unknown State = iota // the server has no record of the send
	Pending
	Failed // no further attempt will be made
	Delivered
)

// Lookup returns the state of a send, and the error that the server recorded for its last attempt.
func (a *SvixAPI) Lookup(ctx context.Context, r Receipt) (state State, cause string, err error) {
	switch {
	case r.ID == "":
		return Unknown, "", errors.New("the server accepted the send without an id")
	case r.App == "":
		state, cause, err = a.lookupSend(ctx, r)
	default:
		state, cause, err = a.lookupMessage(ctx, r)
	}
	if errors.Is(err, errNotFound) {
		return Unknown, "", nil
	}
	return state, cause, err
}

func (a *SvixAPI) lookupSend(ctx context.Context, r Receipt) (_ State, cause string, _ error) {
	var d client.Delivery
	if err := a.fetch(ctx, fasthttp.MethodGet, "/v1/deliveries/"+url.PathEscape(r.ID), nil, &d, fasthttp.StatusOK); err != nil {
		return Unknown, "", err
	}
	if n := len(d.Attempts); n > 0 && d.Attempts[n-1].Error != nil {
		cause = *d.Attempts[n-1].Error
	}
	switch {
	case !d.Ended():
		return Pending, cause, nil
	case d.Status == "delivered":
		return Delivered, "", nil
	}
	return Failed, cause, nil
}

// The statuses of Svix's API that end a delivery. A failure with a next attempt does not.
const (
	svixSuccess = 0
	svixFailure = 2
)

func (a *SvixAPI) lookupMessage(ctx context.Context, r Receipt) (_ State, cause string, _ error) {
	var attempts, endpoints struct {
		Data []struct {
			UID, Response, NextAttempt string
			Status                     int
		}
	}
	app, id, uid := "/api/v1/app/"+r.App, url.PathEscape(r.ID), fmt.Sprintf("e%d", r.Endpoint)
	if err := a.fetch(ctx, fasthttp.MethodGet, app+"/msg/"+id+"/endpoint", nil, &endpoints, fasthttp.StatusOK); err != nil {
		return Unknown, "", err
	}
	if err := a.fetch(ctx, fasthttp.MethodGet, app+"/attempt/msg/"+id+"?endpoint_id="+uid, nil, &attempts, fasthttp.StatusOK); err != nil {
		return Unknown, "", err
	}
	if len(attempts.Data) > 0 && attempts.Data[0].Status != svixSuccess { // the newest is first
		cause = attempts.Data[0].Response
	}
	for _, e := range endpoints.Data {
		switch {
		case e.UID != uid:
		case e.Status == svixSuccess:
			return Delivered, "", nil
		case e.Status == svixFailure && e.NextAttempt == "":
			return Failed, cause, nil
		}
	}
	return Pending, cause, nil // Svix lists an endpoint only after its first attempt
}

// IsAtLimit reports whether deliveries to the host of target wait for its limit on concurrency or rate.
// It reports false if the server cannot be asked.
func (a *SvixAPI) IsAtLimit(ctx context.Context, target string) bool {
	var page client.DestinationPage
	u, err := url.Parse(target)
	if err == nil {
		err = a.fetch(ctx, fasthttp.MethodGet, "/v1/destinations/"+url.PathEscape(u.Host), nil, &page, fasthttp.StatusOK)
	}
	return err == nil && slices.ContainsFunc(page.Data, func(d client.Destination) bool {
		return d.WaitingFor != nil && (*d.WaitingFor == "concurrency" || *d.WaitingFor == "rate")
	})
}
