package transport

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/valyala/fasthttp"
)

// maxRetryAfter is the longest Retry-After that is respected.
const maxRetryAfter = 12 * time.Hour

// httpDate is the preferred date format of RFC 9110.
const httpDate = "Mon, 02 Jan 2006 15:04:05 GMT"

// classify sets the outcome that a response head means. A status out of range is a
// fault.
//
//	2xx                     Delivered
//	3xx (never followed)    Failed
//	408, 429                Failed
//	other 4xx, 410 too      Failed with req.NeverReject or if req.RetryOn has it, else Rejected
//	5xx                     Failed
//	1xx as the final one    fault: invalid_response
//	anything else           fault: invalid_response
//
// The receiver of a message can also use the header Webhook-Delivery; see obeyEndpoint. For
// Request.QStash, see obeyQStash.
func classify(head *responseHead, req *Request, res *Result, now time.Time) *fault {
	status := head.status
	res.Status = status
	switch {
	case status < 100 || status > 599:
		return faultStatus
	case status < 200:
		return faultInterim
	case status < 300:
		res.Outcome = Delivered
		req.profile().obey(head, res, now)
		return nil
	case req.refused() == Rejected && !alwaysRetried(status) && !slices.Contains(req.RetryOn, status):
		res.Outcome = Rejected
	default:
		res.Outcome = Failed
		res.RetryAfter, res.HasRetryAfter = retryAfter(string(head.retryAfter), now)
	}
	res.Code, res.Detail, res.InvalidToken = CodeHTTPStatus, statusDetails[status], head.invalidToken
	res.Headers = append(res.Headers, head.headers...)
	req.profile().obey(head, res, now)
	if status == fasthttp.StatusTooManyRequests {
		shortenWait(res, now)
	}
	return nil
}

// resetAfter has Discord's wait in seconds. At the URLs that Discord hands out, its Retry-After is in
// milliseconds (discord/discord-api-docs#2360).
const resetAfter = "X-RateLimit-Reset-After"

// shortenWait takes the wait from the header resetAfter, if that is shorter than Retry-After.
func shortenWait(res *Result, now time.Time) {
	value := string(headerValue(res.Headers, resetAfter))
	wait, ok := retryAfter(value, now)
	if value != "" && strings.Trim(value, "0.") == "" { // a wait that was rounded down
		wait, ok = time.Second, true
	}
	if ok && (!res.HasRetryAfter || wait < res.RetryAfter) {
		res.RetryAfter, res.HasRetryAfter = wait, true
	}
}

// obeyEndpoint applies the header Webhook-Delivery to the result of a message, and notes that in it.
func obeyEndpoint(head *responseHead, res *Result, _ time.Time) {
	if head.abort && res.Outcome == Failed {
		res.Outcome = Rejected
		res.Detail += "; the receiver stopped the retries with webhook-delivery: abort-message"
	}
	if res.Disable = head.disable; res.Disable && res.Outcome == Delivered {
		res.Headers = append(res.Headers, deliveryControl+": disable\n"...)
	} else if res.Disable {
		res.Detail += "; the receiver disabled the endpoint with webhook-delivery: disable"
	}
}

// alwaysRetried reports whether a status means Failed whatever Request.RetryOn lists.
func alwaysRetried(status int) bool {
	return status >= 300 && status < 400 || status >= 500 ||
		status == fasthttp.StatusRequestTimeout || status == fasthttp.StatusTooManyRequests
}

// statusDetails holds the detail text of each status: its number and registered phrase. The phrase
// that the target sent is never used.
var statusDetails = func() (list [600]string) {
	for code := range list {
		list[code] = strconv.Itoa(code)
		if phrase := fasthttp.StatusMessage(code); phrase != fasthttp.StatusMessage(0) {
			list[code] += " " + phrase
		}
	}
	return list
}()

// retryAfter parses a Retry-After value. Zero, negative, past and malformed values count as absent.
// The result is capped at maxRetryAfter.
func retryAfter(value string, now time.Time) (time.Duration, bool) {
	wait := parseWait(value, now)
	return min(max(wait, 0), maxRetryAfter), wait > 0
}

// parseWait parses seconds, or a date in one of HTTP's three formats (RFC 9110 section 10.2.3).
// Fractions of a second are rounded up. It returns 0 for a malformed value.
func parseWait(value string, now time.Time) time.Duration {
	value = strings.TrimSpace(value)
	if value == "" {
		return 0
	}
	if whole, fraction, _ := strings.Cut(value, "."); whole != "" && strings.Trim(whole+fraction, "0123456789") == "" {
		seconds, _ := strconv.ParseUint(whole, 10, 32) // too many digits give the largest number
		if strings.Trim(fraction, "0") != "" {
			seconds++
		}
		return time.Duration(seconds) * time.Second
	}
	for _, layout := range []string{httpDate, time.RFC850, time.ANSIC} {
		if at, err := time.Parse(layout, value); err == nil {
			return at.Sub(now)
		}
	}
	return 0
}
