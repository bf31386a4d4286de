package customer

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
)

// A noise is one kind of expensive request.
type noise struct {
	bytesPerSecond int // of each connection; 0: as fast as possible

	// prepare, if not nil, makes the company's requests that begin the noise.
	prepare func(context.Context, *Noisy) error
	// requests returns the sequence of requests of one connection.
	requests func(n *Noisy, connection int) func(step int) request
}

// Noises returns the names of the noises.
func Noises() []string { return slices.Sorted(maps.Keys(noises)) }

const (
	// fastConnections is the number of connections of a noise that is not slow.
	fastConnections = 8

	uploadBytes      = 120 << 10 // a token may send 128 KiB
	churnBytes       = 60_000    // an endpoint may take 64 KiB
	hangingMessages  = 2
	hangingBodyBytes = 1_000_000

	workingPath  = "/endpoint/" + working + "-0"
	refusingPath = "/endpoint/" + refusing + "-0"
)

var noises = map[string]noise{
	// A page of attempts with their responses has about 1 MiB.
	"slow-reads": {bytesPerSecond: 64 << 10, requests: gets("/attempt" + refusingPath + "?limit=250")},

	"large-lists": {requests: gets("/endpoint?limit=250&order=descending")},

	// No item passes these filters.
	"scans": {requests: gets(
		"/msg?event_types=none",
		"/msg?channel=none",
		workingPath+"/msg?status=2",
		workingPath+"/msg?channel=none",
		"/attempt"+workingPath+"?status_code_class=500",
		"/attempt"+workingPath+"?event_types=none&channel="+working,
		workingPath+"/stats",
	)},

	"slow-uploads": {bytesPerSecond: 32 << 10, requests: func(_ *Noisy, connection int) func(int) request {
		return cycle(connection, request{http.MethodPatch, appPath + "/endpoint/large-0", "{" + strings.Repeat(" ", uploadBytes) + "}"})
	}},

	// Each deleted endpoint stays stored.
	"churn": {requests: func(n *Noisy, connection int) func(int) request {
		uid := fmt.Sprint("churn-", connection)
		return cycle(0,
			request{http.MethodPost, appPath + "/endpoint", fmt.Sprintf(`{"uid":%q,"url":%q,"channels":["none"],"description":%q}`, uid, n.receiver.url, text(churnBytes))},
			request{http.MethodDelete, appPath + "/endpoint/" + uid, ""})
	}},

	// Each attempt stores a response.
	"replays": {requests: func(n *Noisy, connection int) func(int) request {
		period := fmt.Sprintf(`{"since":%q}`, n.since)
		return cycle(connection,
			request{http.MethodPost, appPath + refusingPath + "/recover", period},
			request{http.MethodPost, appPath + refusingPath + "/bulk-replay", period},
			request{http.MethodPost, appPath + refusingPath + "/replay-missing", period},
			resendRefused(0))
	}},

	// The retries and resends of large messages hang.
	"hanging": {
		prepare: func(ctx context.Context, n *Noisy) error {
			return callEach(ctx, n.options.URL, n.options.Key, hangingMessages, func(i int) request { return message(hanging, i, hangingBodyBytes) }, nil)
		},
		requests: func(n *Noisy, connection int) func(int) request {
			return func(step int) request {
				i := step*fastConnections + connection
				return request{http.MethodPost, fmt.Sprintf("%s/msg/%s-%d/endpoint/%[2]s-%[4]d/resend", appPath, hanging, step%hangingMessages, i%n.options.Endpoints), ""}
			}
		},
	},
}

// cycle returns requests in turn, beginning at an offset.
func cycle(offset int, requests ...request) func(int) request {
	return func(step int) request { return requests[(offset+step)%len(requests)] }
}

// gets returns the requests of a noise that reads paths below the application's in turn.
func gets(paths ...string) func(*Noisy, int) func(int) request {
	var requests []request
	for _, path := range paths {
		requests = append(requests, request{http.MethodGet, appPath + path, ""})
	}
	return func(_ *Noisy, connection int) func(int) request { return cycle(connection, requests...) }
}
