package svix

import (
	"fmt"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/problem"
)

// The limit on changes by each application's tokens. A change can leave data behind: a stored
// response, a deleted endpoint, an operational webhook. All customers share that disk.
const (
	customerWriteBurst = 300
	customerWriteEvery = time.Second // after the burst
)

var errTooManyWrites = &problem.Problem{
	Status:     fasthttp.StatusTooManyRequests,
	Message:    fmt.Sprintf("an application's tokens may make %d changes in a row, and then one every %s", customerWriteBurst, customerWriteEvery),
	RetryAfter: customerWriteEvery,
}
