package servers

import (
	"context"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/harepost/harepost/cmd/harepost/internal/svixapi"
)

const operationalPath = "/operational-webhook/endpoint"

// An operationalEndpoint receives an account's operational webhooks.
type operationalEndpoint struct {
	ID string `json:"id"`
	operationalFields

	secret  string
	headers svixapi.Headers
}

// operationalFields are the fields that a copy shares with its original.
type operationalFields struct {
	URL         string            `json:"url"`
	UID         *string           `json:"uid"`
	Description string            `json:"description"`
	FilterTypes []string          `json:"filterTypes"`
	RateLimit   *int              `json:"rateLimit"`
	Disabled    bool              `json:"disabled"`
	Metadata    map[string]string `json:"metadata,omitempty"`
}

// readOperational returns the endpoints by their URLs, which get a + for each earlier endpoint with the same.
func readOperational(ctx context.Context, a *account) (map[string]operationalEndpoint, error) {
	list, err := svixapi.All[operationalEndpoint](ctx, a.fanOut, operationalPath, nil)
	slices.SortFunc(list, func(a, b operationalEndpoint) int { return strings.Compare(a.ID, b.ID) })
	byURL := map[string]operationalEndpoint{}
	for _, e := range list {
		var secret struct{ Key string }
		if err := a.fanOut.Get(ctx, operationalPath+"/"+e.ID+"/secret", &secret); err != nil {
			return nil, err
		}
		if err := a.fanOut.Get(ctx, operationalPath+"/"+e.ID+"/headers", &e.headers); err != nil {
			return nil, err
		}
		key := e.URL
		for byURL[key].ID != "" {
			key += "+"
		}
		e.secret = secret.Key
		byURL[key] = e
	}
	return byURL, err
}

// setting names the endpoint without its path, which may be secret.
func (e *operationalEndpoint) setting() string {
	u, err := url.Parse(e.URL)
	if err != nil {
		return "operational webhook " + e.ID
	}
	return "operational webhook to " + u.Host
}

func (p *accountPlan) compareOperational(want, has map[string]operationalEndpoint) {
	for _, key := range namesOfBoth(want, has) {
		e, isWanted := want[key]
		present, exists := has[key]
		if !isWanted {
			p.keep(present.setting())
			continue
		}
		changes := describeChanges(present.operationalFields, e.operationalFields)
		sameHeaders := maps.Equal(e.headers.Headers, present.headers.Headers) && slices.Equal(e.headers.Sensitive, present.headers.Sensitive)
		isHidden := len(e.headers.Sensitive)+len(present.headers.Sensitive) > 0
		if e.secret != present.secret {
			changes += ", secret differs"
		}
		if !sameHeaders && !isHidden {
			changes += ", headers differ"
		}
		if changes != "" {
			p.write(exists, e.setting(), describeIf(exists, strings.TrimPrefix(changes, ", ")), func(ctx context.Context, a *account) error {
				return e.copyOnto(ctx, a, present, !sameHeaders && !isHidden)
			})
		}
		if !sameHeaders && isHidden {
			p.manual(e.setting(), "the API hides some of its headers: set them all with PUT /api/v1"+operationalPath+"/ID/headers", "")
		}
	}
}

// copyOnto makes the second server's endpoint, which is zero if it has none, equal to e.
func (e *operationalEndpoint) copyOnto(ctx context.Context, a *account, present operationalEndpoint, withHeaders bool) (err error) {
	if present.ID == "" {
		_, err = a.fanOut.Do(ctx, http.MethodPost, operationalPath, struct {
			operationalFields
			Secret string `json:"secret"`
		}{e.operationalFields, e.secret}, &present)
	} else if _, err = a.fanOut.Do(ctx, http.MethodPut, operationalPath+"/"+present.ID, e.operationalFields, nil); err == nil && e.secret != present.secret {
		_, err = a.fanOut.Do(ctx, http.MethodPost, operationalPath+"/"+present.ID+"/secret/rotate", map[string]string{"key": e.secret}, nil)
	}
	if err == nil && withHeaders {
		_, err = a.fanOut.Do(ctx, http.MethodPut, operationalPath+"/"+present.ID+"/headers", map[string]any{"headers": e.headers.Headers}, nil)
	}
	return err
}
