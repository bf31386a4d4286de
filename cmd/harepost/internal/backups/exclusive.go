package backups

import (
	"cmp"
	"crypto/md5"
	"encoding/hex"
	"io/fs"
	"net/http"
	"strings"

	"github.com/minio/minio-go/v7"
)

// What a service does with If-None-Match on a put.
const (
	conditionUnknown = iota
	conditionEnforced
	conditionIgnored
	conditionRefused
)

// tokenMetadata names the header with an upload's token, after x-amz-meta-.
const tokenMetadata = "Upload"

// maxProbeBytes bounds the object that is sent twice to test If-None-Match.
const maxProbeBytes = 64 << 10

// commitExclusive makes the object appear, or returns fs.ErrExist. Unless the service is known to
// enforce If-None-Match, it asks first, which leaves two writers only a moment to miss each other.
func (u *upload) commitExclusive(s *session) error {
	known := &u.bucket.conditionalPuts
	support := known.Load()
	if support != conditionEnforced || u.id != "" { // some services enforce it only on single puts
		if err := u.checkAbsent(s); err != nil {
			return err
		}
	}
	err := u.commit(s, support != conditionRefused)
	if support != conditionRefused && isUnsupported(err) {
		if err := u.checkAbsent(s); err != nil {
			return err
		}
		if err = u.commit(s, false); err == nil && u.id == "" { // so the header was the reason
			known.Store(conditionRefused)
		}
	} else if err == nil && support == conditionUnknown && u.id == "" && len(u.part) <= maxProbeBytes {
		u.probeCondition(s)
	}
	if err != nil {
		return u.resolveConflict(s, err)
	}
	return nil
}

// probeCondition repeats a put that has succeeded, to learn whether the service ignores If-None-Match.
func (u *upload) probeCondition(s *session) {
	if err := u.commit(s, true); err == nil {
		u.bucket.conditionalPuts.CompareAndSwap(conditionUnknown, conditionIgnored)
	} else if minio.ToErrorResponse(err).StatusCode == http.StatusPreconditionFailed {
		u.bucket.conditionalPuts.CompareAndSwap(conditionUnknown, conditionEnforced)
	}
}

// checkAbsent returns fs.ErrExist if the object exists.
func (u *upload) checkAbsent(s *session) error {
	_, err := s.StatObject(u.ctx, u.bucket.name, u.key, minio.StatObjectOptions{})
	if err == nil {
		return fs.ErrExist
	}
	isMissing, listErr := s.isMissing(u.ctx, u.key, err)
	if isMissing {
		return nil
	}
	return cmp.Or(listErr, err) // the response to HEAD has no body, so it gives no reason
}

// resolveConflict returns the result of a put whose commit has failed. The library repeats a request
// whose response was lost, so the object in its way may be this upload's own.
func (u *upload) resolveConflict(s *session, commitErr error) error {
	refusal := minio.ToErrorResponse(commitErr)
	if refusal.Code != minio.PreconditionFailed && refusal.Code != minio.NoSuchUpload &&
		refusal.StatusCode != http.StatusPreconditionFailed && refusal.StatusCode != http.StatusConflict {
		return putError{commitErr}
	}
	stored, err := s.StatObject(u.ctx, u.bucket.name, u.key, minio.StatObjectOptions{})
	switch {
	case err != nil:
		return putError{commitErr}
	case u.hasWritten(stored):
		return nil
	}
	return fs.ErrExist
}

// hasWritten reports whether an object is this upload's. The ETag decides only if the service drops
// metadata: with KMS it is no MD5, and two writers may send the same bytes.
func (u *upload) hasWritten(stored minio.ObjectInfo) bool {
	if token := stored.UserMetadata[tokenMetadata]; token != "" {
		return token == u.token
	}
	content := u.part
	for _, p := range u.sent { // then the ETag begins with the MD5 of the parts' MD5s
		sum, _ := hex.DecodeString(strings.Trim(p.ETag, `"`)) // another kind of ETag matches nothing
		content = append(content, sum...)
	}
	sum := md5.Sum(content)
	return strings.HasPrefix(strings.ToLower(stored.ETag), hex.EncodeToString(sum[:]))
}
