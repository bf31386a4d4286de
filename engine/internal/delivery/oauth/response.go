package oauth

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"compress/zlib"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"fmt"
	"io"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/harepost/harepost/internal/credential"
	"github.com/harepost/harepost/internal/textfile"
	"github.com/harepost/harepost/transport"
)

// A response is a token server's response.
type response struct {
	transport.Result

	accessToken, refreshToken string // only from a 2xx
	seconds                   float64
	reasons                   []string // as the server has worded them, so they may repeat a secret
	isBinary                  bool
}

// read fills r from the body of its Result.
func (r *response) read() {
	if r.Response == nil {
		return
	}
	body, err := textfile.UTF8(decompress(r.Response))
	body, r.isBinary = bytes.TrimSpace(body), err != nil || !utf8.Valid(body)
	fields := byPlainName(decodeFields(body))
	r.addReasons(fields)
	if r.Outcome == transport.Delivered {
		r.accessToken, r.refreshToken = scalar(fields["accesstoken"]), scalar(fields["refreshtoken"])
		r.seconds, _ = strconv.ParseFloat(strings.TrimSpace(scalar(fields["expiresin"])), 64)
	} else if len(r.reasons) == 0 && sentence.Match(body) {
		r.reasons = []string{string(body)}
	} else if challenge := r.Response.Header.Get("WWW-Authenticate"); len(r.reasons) == 0 && strings.Contains(challenge, "error") {
		r.reasons = []string{challenge}
	}
}

// decompress returns the body as its Content-Encoding describes it, or as much as can be read of it.
func decompress(r *transport.Response) []byte {
	var from io.Reader
	var err error
	switch strings.ToLower(r.Header.Get("Content-Encoding")) {
	case "gzip", "x-gzip":
		from, err = gzip.NewReader(bytes.NewReader(r.Body))
	case "deflate":
		from, err = zlib.NewReader(bytes.NewReader(r.Body))
	}
	if from == nil || err != nil {
		return r.Body
	}
	text, _ := io.ReadAll(io.LimitReader(from, maxResponseBytes))
	return text
}

var (
	jsonMember = regexp.MustCompile(`"(\w+)"\s*:\s*("(?:[^"\\]|\\.)*"|[\d.]+)`)
	formBody   = regexp.MustCompile(`^\w+=`)
	sentence   = regexp.MustCompile(`^\w[^<>{}=\x00-\x08]*$`)
)

// decodeFields reads a JSON object, or the form that some older servers send.
//
// Of broken JSON it returns the members that are whole, because the server may have replaced the
// refresh token and will not send that again.
func decodeFields(body []byte) (fields map[string]any) {
	lenient := json.JoinOptions(jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
	if json.Unmarshal(body, &fields, lenient) == nil {
		return fields
	}
	fields = map[string]any{}
	if formBody.Match(body) {
		form, _ := url.ParseQuery(strings.ReplaceAll(string(body), ";", "%3B"))
		for name := range form {
			fields[name] = form.Get(name)
		}
		return fields
	}
	for _, member := range slices.Backward(jsonMember.FindAllSubmatch(body, -1)) { // the first of a name counts
		var value any
		if json.Unmarshal(member[2], &value, lenient) != nil {
			value = strings.Trim(string(member[2]), `"`)
		}
		fields[string(member[1])] = value
	}
	return fields
}

// byPlainName returns fields by their names in lower case without underscores. Snake case wins.
func byPlainName(fields map[string]any) map[string]any {
	plain := make(map[string]any, len(fields))
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		plain[strings.ToLower(strings.ReplaceAll(name, "_", ""))] = fields[name]
	}
	return plain
}

// scalar returns a string or a number as text, and "" for any other value.
func scalar(value any) string {
	if n, ok := value.(float64); ok {
		return strconv.FormatFloat(n, 'f', -1, 64)
	}
	text, _ := value.(string)
	return text
}

// reasonNames are the fields in which servers explain a refusal: the fields of RFC 6749 and RFC 9457,
// and the fields that Okta, Google, Apigee and common frameworks use.
var reasonNames = []string{
	"error", "errorcode", "code", "title", "errordescription", "errorsummary", "errormessage", "message", "msg", "description", "faultstring",
	"detail", "reason", "errorcauses", "errors", "fault",
}

const maxReasons = 8

// addReasons collects the texts of a value, from any depth.
func (r *response) addReasons(value any) {
	switch v := value.(type) {
	case map[string]any:
		fields := byPlainName(v)
		for _, name := range reasonNames {
			r.addReasons(fields[name])
		}
	case []any:
		for _, item := range v {
			r.addReasons(item)
		}
	default:
		if text := scalar(v); text != "" && text != strconv.Itoa(r.Status) && len(r.reasons) < maxReasons && !slices.Contains(r.reasons, text) {
			r.reasons = append(r.reasons, text)
		}
	}
}

// knowsClient reports whether the server has accepted the client's authentication.
func (r *response) knowsClient() bool {
	return r.accessToken+r.refreshToken != "" || slices.Contains(r.reasons, "invalid_grant") || slices.Contains(r.reasons, "invalid_scope")
}

// mayRefuseClient reports whether the secret may be the cause of a failure. Servers disagree on the
// status and the code for that: Keycloak has used 400 and 401, with three codes.
func (r *response) mayRefuseClient() bool {
	return !r.knowsClient() && (slices.Contains([]int{400, 401, 403}, r.Status) || slices.Contains(r.reasons, "invalid_client") || slices.Contains(r.reasons, "unauthorized_client"))
}

// problem returns why a response has no usable token, or "". It repeats none of the secrets.
func (r *response) problem(tokenURL string, secrets []string) string {
	isSuccess := r.Outcome == transport.Delivered
	switch {
	case r.Status == 0:
		return "did not respond: " + r.Error()
	case len(r.refreshToken) > credential.MaxTokenBytes:
		return fmt.Sprintf("sent a refresh token of more than %d bytes", credential.MaxTokenBytes)
	case len(r.accessToken) > credential.MaxTokenBytes || unprintable.MatchString(r.accessToken):
		return fmt.Sprintf("sent a token that is not printable ASCII of at most %d bytes", credential.MaxTokenBytes)
	case r.accessToken != "":
		return ""
	}
	status, whole := "responded with "+cmp.Or(r.Detail, strconv.Itoa(r.Status)), cmp.Or(r.Response, &transport.Response{})
	switch location, encoding := whole.Header.Get("Location"), strings.ToLower(whole.Header.Get("Content-Encoding")); {
	case r.Status/100 == 3 && location != "":
		return status + " to " + newMask(secrets).location(tokenURL, location) + ", and redirects are not followed: correct the token URL"
	case len(r.reasons) > 0:
		return fmt.Sprintf("%s: %.200s", status, newMask(secrets).reason(strings.Join(r.reasons, ": ")))
	case encoding == "br" || encoding == "zstd":
		return status + " in the encoding " + encoding + ", which was not requested: have it send gzip or plain text"
	case isSuccess && whole.BodyTruncated:
		return fmt.Sprintf("sent a response that broke off or has more than %d bytes", maxResponseBytes)
	case isSuccess && r.isBinary:
		return "sent a response that is not UTF-8 text: if it is compressed, its Content-Encoding is missing or wrong"
	case isSuccess:
		return "responded without an access_token: check the token URL"
	}
	return status
}

var refusedToken = regexp.MustCompile(`(?i)(invalid|expired)[_ ]?(access[_ ]?)?token|token[_ ]?(is |has )?expired`)

// IsRefused reports whether a receiver's response calls for a new token. A 403 does so only if it blames
// the token, since a new one has the same rights.
func IsRefused(res *transport.Result) bool {
	return res.Status == 401 || res.Status == 403 && (res.InvalidToken || refusedToken.Match(res.Body))
}
