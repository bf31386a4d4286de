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

// These values record how a service treats the header If-None-Match on a put.
const (
	conditionUnknown = iota
	conditionEnforced
	conditionIgnored
	conditionRefused
)

// tokenMetadata is the name of the object metadata (x-amz-meta-Upload) that stores upload.token.
const tokenMetadata = "Upload"

// maxProbeBytes bounds the object that is sent twice to test If-None-Match.
const maxProbeBytes = 64 << 10

// commitExclusive creates the object, or returns fs.ErrExist if it exists. Unless the service is known
// to enforce If-None-Match, it first checks that the object is absent. Two writers can then overwrite
// each other only in the short time between that check and the commit.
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
		if err = u.commit(s, false); err == nil && u.id == "" { // so If-None-Match caused the failure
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
// whose response was lost, so the conflicting object may have been written by this same upload.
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

// hasWritten reports whether this upload has written the stored object. It compares the token in the
// metadata, and uses the ETag only if the service drops metadata. The ETag is less reliable: with KMS
// it is not an MD5, and two writers may send the same bytes.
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
