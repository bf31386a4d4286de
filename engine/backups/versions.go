package backups

import (
	"context"
	"net/http"
	"slices"
	"strings"

	"github.com/minio/minio-go/v7"
)

// DeleteVersions makes deletions in t also delete the object versions that a versioned bucket would
// keep. Call it before t is used.
func DeleteVersions(t Target) {
	if b, ok := t.(*bucket); ok {
		b.deletesVersions = true
	}
}

// An objectVersion is one version of an object, or a delete marker.
type objectVersion struct {
	id                 string
	isLatest, isMarker bool
}

// isCurrent reports whether a read of the object returns this version.
func (v objectVersion) isCurrent() bool { return v.isLatest && !v.isMarker }

// leavesVersion reports whether the response to a deletion shows that the object is only hidden.
// With suspended versioning, the marker "null" replaces the object.
func leavesVersion(h http.Header) bool {
	id := h.Get("X-Amz-Version-Id")
	return id != "null" && (id != "" || h.Get("X-Amz-Delete-Marker") == "true")
}

// listVersions returns the versions of the keys that begin with prefix and have no slash after it.
func (s *session) listVersions(ctx context.Context, prefix string) (map[string][]objectVersion, error) {
	found := map[string][]objectVersion{}
	for o := range s.ListObjectsIter(ctx, s.client.name, minio.ListObjectsOptions{Prefix: prefix, WithVersions: true}) {
		if o.Err != nil {
			return nil, o.Err
		}
		if o.VersionID != "" && isInFolder(o.Key, prefix) {
			found[o.Key] = append(found[o.Key], objectVersion{o.VersionID, o.IsLatest, o.IsDeleteMarker})
		}
	}
	return found, ctx.Err()
}

// removeWithVersions deletes an object and its versions. If the service refuses to delete versions, it
// deletes the object in the ordinary way, which only hides it behind a delete marker.
func (b *bucket) removeWithVersions(ctx context.Context, s *session, key string) error {
	if id, isKnown := b.onlyVersions.LoadAndDelete(key); isKnown {
		if s.purge(ctx, key, []objectVersion{{id: id.(string)}}) == nil {
			return nil
		}
	}
	found, err := s.listVersions(ctx, key)
	if err == nil && len(found[key]) == 0 { // the object may still exist if the service has no versions
		if err := s.removeCurrent(ctx, key); err != nil {
			return err
		}
		found, err = s.listVersions(ctx, key) // find the delete marker that removeCurrent may have created
	}
	if err == nil {
		err = s.purge(ctx, key, found[key])
	}
	if !isRefused(err) {
		return err
	}
	b.versions.noteRefusal(key[:strings.LastIndex(key, "/")+1], err)
	if slices.ContainsFunc(found[key], func(v objectVersion) bool { return v.isLatest && v.isMarker }) {
		return nil
	}
	return s.removeCurrent(ctx, key)
}

// purge deletes versions of one key. It deletes the latest version last, and keeps it if an older
// version could not be deleted, because the older version would otherwise become current again.
func (s *session) purge(ctx context.Context, key string, versions []objectVersion) (refusal error) {
	for _, latest := range []bool{false, true} {
		for _, v := range versions {
			if v.isLatest != latest || latest && refusal != nil {
				continue
			}
			err := s.RemoveObject(ctx, s.client.name, key, minio.RemoveObjectOptions{VersionID: v.id})
			if err == nil || minio.ToErrorResponse(err).StatusCode == http.StatusNotFound {
				continue
			}
			if !isRefused(err) {
				return err
			}
			refusal = err
		}
	}
	return refusal
}

func (b *bucket) removeVersions(ctx context.Context, folder string) error {
	if !b.deletesVersions {
		return nil
	}
	return b.do(ctx, func(s *session) error {
		found, refusal := s.listVersions(ctx, b.keyPrefix(folder))
		if refusal != nil && !isRefused(refusal) {
			return refusal
		}
		for key, versions := range found {
			if err := s.purge(ctx, key, slices.DeleteFunc(versions, objectVersion.isCurrent)); isRefused(err) {
				refusal = err
			} else if err != nil {
				return err
			}
		}
		b.versions.noteRefusal(b.keyPrefix(folder), refusal)
		return nil
	})
}
