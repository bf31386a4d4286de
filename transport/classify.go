package transport

import (
	"math"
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
		obeyDiscord(head, res)
	}
	return nil
}

// resetAfter has the seconds until Discord refills the sender's own bucket. At the limit of a channel,
// Retry-After is much longer, and is the true wait (discord/discord-api-docs#4043).
const resetAfter = "X-RateLimit-Reset-After"

// obeyDiscord corrects the wait of a 429 that has the header resetAfter. That header reveals the unit
// of Retry-After, and is the wait only if there is no Retry-After.
func obeyDiscord(head *responseHead, res *Result) {
	resetSeconds, ok := parseDecimal(headerValue(res.Headers, resetAfter))
	if !ok {
		return
	}
	if number, ok := parseDecimal(head.retryAfter); ok && isMilliseconds(number, resetSeconds) {
		res.RetryAfter, res.HasRetryAfter = roundWait(max(number/1000, resetSeconds)), true // the guess may be wrong
		return
	}
	if len(head.retryAfter) > 0 && res.HasRetryAfter {
		return
	}
	// Under QStash's rules, another header may have given a wait.
	if wait := roundWait(resetSeconds); !res.HasRetryAfter || wait < res.RetryAfter {
		res.RetryAfter, res.HasRetryAfter = wait, true
	}
}

// isMilliseconds guesses whether the number in Discord's Retry-After counts milliseconds. It does at
// the URLs that Discord hands out (discord/discord-api-docs#2360), but not at those with a newer version.
func isMilliseconds(number, resetSeconds float64) bool {
	const maxChannelSeconds = 60 // the limit of a channel lasts no longer
	isSameWait := number > 900*resetSeconds && number < 1100*resetSeconds
	return isSameWait || number > maxChannelSeconds && resetSeconds <= maxChannelSeconds
}

// parseDecimal parses a header's value as a number without a sign.
func parseDecimal(value []byte) (number float64, ok bool) {
	text := strings.TrimSpace(string(value))
	if text == "" || strings.Trim(text, "0123456789.") != "" {
		return 0, false
	}
	number, err := strconv.ParseFloat(text, 64)
	return number, err == nil
}

// roundWait rounds a wait up to whole seconds, from one second to maxRetryAfter.
func roundWait(seconds float64) time.Duration {
	return time.Duration(min(max(math.Ceil(seconds), 1), maxRetryAfter.Seconds())) * time.Second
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
