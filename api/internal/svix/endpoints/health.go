package endpoints

import (
	"errors"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/svix/rest"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/internal/customer"
)

// maxPageWithHealth bounds a page with with_health, because each endpoint costs reads of the history.
const maxPageWithHealth = 50

type healthJSON struct {
	State          customer.State `json:"state"`
	FailingSince   rest.Time      `json:"failingSince"`
	LastSuccess    rest.Time      `json:"lastSuccessAt"`
	Cause          *causeJSON     `json:"cause"`
	Waiting        int64          `json:"waiting"`
	Filtered       int            `json:"filtered"`
	NextAttempt    rest.Time      `json:"nextAttemptAt"`
	WaitingFor     *string        `json:"waitingFor"`
	DisabledReason *string        `json:"disabledReason"`
	LastDay        []hourJSON     `json:"lastDay"`
}

type causeJSON struct {
	Code       string    `json:"error"`
	HTTPStatus int       `json:"responseStatusCode"`
	Text       string    `json:"text"`
	At         rest.Time `json:"at"`
	MessageID  string    `json:"msgId"`
	AttemptID  string    `json:"attemptId"`
}

type hourJSON struct {
	Start   rest.Time `json:"start"`
	Success int64     `json:"success"`
	Fail    int64     `json:"fail"`
}

func getHealth(c *rest.Call) error {
	e, err := Find(c)
	if err != nil {
		return err
	}
	health, err := readHealth(c, &e)
	if err != nil {
		return err
	}
	return jsonenc.Respond(c.HTTP, fasthttp.StatusOK, health)
}

func readHealth(c *rest.Call, e *fanout.Endpoint) (*healthJSON, error) {
	h, err := customer.ServiceOf(c.Engine).Health(uint64(c.Account), e.App, e.ID)
	if err != nil {
		return nil, err
	}
	v := &healthJSON{
		State: h.State, FailingSince: rest.Time(h.FailingSince), LastSuccess: rest.Time(h.LastSuccess),
		Waiting: h.Waiting, Filtered: h.Filtered, NextAttempt: rest.Time(h.NextAttempt), WaitingFor: jsonenc.OrNull(h.WaitingFor),
		DisabledReason: jsonenc.OrNull(e.DisabledReason),
		LastDay: jsonenc.Each(h.LastDay[:], func(hour *customer.Hour) hourJSON {
			return hourJSON{rest.Time(hour.Start), hour.Success, hour.Fail}
		}),
	}
	if cause := h.Cause; cause != nil {
		v.Cause = &causeJSON{cause.Code, cause.HTTPStatus, cause.Text, rest.Time(cause.At), cause.Message, cause.Attempt}
	}
	return v, nil
}

// healthOfPage returns the health of the endpoints of a page, except those deleted meanwhile.
func healthOfPage(c *rest.Call, page []fanout.Endpoint) (map[fanout.ID]*healthJSON, error) {
	all := make(map[fanout.ID]*healthJSON, len(page))
	for i := range page {
		health, err := readHealth(c, &page[i])
		if err != nil && !errors.Is(err, fanout.ErrNotFound) {
			return nil, err
		}
		all[page[i].ID] = health
	}
	return all, nil
}
