package backups

import (
	"encoding/xml"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strings"

	"github.com/minio/minio-go/v7"
)

// A putError is the failure of a request that writes an object. advise gives specific advice for it.
type putError struct{ error }

func (e putError) Unwrap() error { return e.error }

// explain adds advice to an error from the S3 service. The result does not wrap err, so that the
// io.ErrUnexpectedEOF of a lost connection is not mistaken for a truncated backup.
func (c *bucketClient) explain(err error) error {
	return errors.New(strings.TrimSuffix(describeRefusal(err)+": "+c.advise(err), ": "))
}

// describeRefusal returns an error's text, with the server's code if it has one.
func describeRefusal(err error) string {
	text := strings.TrimSuffix(err.Error(), ".")
	if refusal, _ := errors.AsType[minio.ErrorResponse](err); refusal.Code != "" && refusal.Code != text {
		return fmt.Sprintf("%.200s (%.60s)", text, refusal.Code)
	}
	return text
}

// advise returns what the operator should do about an error, or "".
func (c *bucketClient) advise(err error) string {
	const sseAdvice = "if the bucket demands encryption, set sse=AES256 in the URL, or sse=aws:kms with sse-kms-key-id=ID"
	refusal, _ := errors.AsType[minio.ErrorResponse](err)
	_, isPut := errors.AsType[putError](err)
	message := strings.ToLower(refusal.Code + " " + refusal.Message)
	if strings.Contains(message, "pathstyle") || strings.Contains(message, "virtual") || refusal.Code == "SecondLevelDomainForbidden" {
		return "the service wants the bucket's name in the host name, so set addressing=virtual in the URL"
	}
	if strings.Contains(message, "cap exceeded") { // Backblaze's message, with the code AccessDenied
		return "the account has reached a daily cap of its provider, so raise the cap there; the credentials are not the cause"
	}
	switch refusal.Code {
	case "":
		if _, isDNS := errors.AsType[*net.DNSError](err); isDNS && c.addressing == minio.BucketLookupDNS {
			return "check the endpoint and the network; if the service has no host name for each bucket, set addressing=path in the URL"
		} else if _, failed := errors.AsType[*url.Error](err); failed {
			return "check the endpoint and the network"
		}
	case minio.InvalidAccessKeyID, minio.SignatureDoesNotMatch, "ExpiredToken", "InvalidToken":
		return "check AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY"
	case minio.AccessDenied:
		const advice = "check the credentials, and that they may list, read, write and delete in the bucket"
		if isPut && c.encryption == nil {
			return advice + "; " + sseAdvice
		} else if isPut {
			return advice + "; also check that sse and sse-kms-key-id are what the bucket demands, and that they may use the key"
		}
		return advice
	case minio.NoSuchBucket:
		if c.endpoint != nil && c.endpoint.Path != "" { // a wrong path is a 404 too
			return "check the name and the endpoint's path, or create the bucket " + c.name
		}
		return "check the name, or create the bucket " + c.name
	case minio.AuthorizationHeaderMalformed, minio.InvalidRegion, "PermanentRedirect":
		return "set AWS_REGION to the bucket's region"
	case "RequestTimeTooSkewed":
		return "correct this machine's clock"
	}
	if isPut && (strings.Contains(message, "encrypt") || strings.Contains(message, "kms")) {
		if c.encryption == nil {
			return sseAdvice
		}
		return "check sse and sse-kms-key-id in the URL, or remove them if the service has no such encryption"
	}
	return ""
}

// isUnsupported reports whether an error may mean that the service does not support a request or a
// header.
func isUnsupported(err error) bool {
	refusal := minio.ToErrorResponse(err)
	switch refusal.Code {
	case "RequestTimeout", "ExpiredToken", "BadDigest", "IncompleteBody": // temporary failures with the status 400
		return false
	}
	return refusal.StatusCode == http.StatusNotImplemented || refusal.StatusCode == http.StatusMethodNotAllowed ||
		refusal.StatusCode == http.StatusBadRequest
}

// isMalformed reports whether a response is a different kind of document than the request asked for.
// Some services ignore a query that they do not know, and list the bucket instead.
func isMalformed(err error) bool {
	_, isOther := errors.AsType[xml.UnmarshalError](err)
	return isOther || err != nil && strings.HasPrefix(err.Error(), "unrecognized option") // in a listing of versions
}

// isRefused reports whether the service or the credentials do not allow a request, so that a retry is useless.
func isRefused(err error) bool {
	refusal := minio.ToErrorResponse(err)
	switch refusal.Code {
	case minio.InvalidAccessKeyID, minio.SignatureDoesNotMatch, "InvalidToken", "RequestTimeTooSkewed", minio.NoSuchBucket:
		return false // every request fails, until the operator fixes the cause
	}
	status := refusal.StatusCode
	return isUnsupported(err) || isMalformed(err) ||
		status == http.StatusUnauthorized || status == http.StatusForbidden || status == http.StatusNotFound
}
