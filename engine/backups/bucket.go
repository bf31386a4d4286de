package backups

import (
	"context"
	"net/http"
	"path"
	"strings"

	"github.com/minio/minio-go/v7"
)

// pageFiles is the number of files in one response to a listing.
const pageFiles = 1000

// A bucket is a Target on an S3 server.
type bucket struct {
	*bucketClient
	prefix   string
	query    string // the URL's query string, unchanged
	versions versionState
}

func (b *bucket) key(name string) string { return path.Join(b.prefix, name) }

// keyPrefix returns the start of the keys in a folder.
func (b *bucket) keyPrefix(folder string) string {
	return strings.TrimPrefix(b.key(folder)+"/", "/")
}

// isInFolder reports whether a key is directly in the folder whose keys begin with keyPrefix.
func isInFolder(key, keyPrefix string) bool {
	name, found := strings.CutPrefix(key, keyPrefix)
	return found && !strings.Contains(name, "/")
}

func (b *bucket) Locate(name string) string {
	return strings.TrimSuffix("s3://"+path.Join(b.name, b.key(name))+"?"+b.query, "?")
}

func (b *bucket) splitLast() (Target, string) {
	prefix, name := path.Split(b.prefix)
	return &bucket{bucketClient: b.bucketClient, prefix: strings.TrimSuffix(prefix, "/"), query: b.query}, name
}

func (b *bucket) list(ctx context.Context, folder string, names span) (files []file, _ error) {
	start := b.keyPrefix(folder)
	options := minio.ListObjectsOptions{Prefix: start + names.prefix, MaxKeys: min(names.limit, pageFiles)}
	if names.after != "" {
		options.StartAfter = start + names.after
	}
	err := b.do(ctx, func(s *session) error {
		files = nil // discard the result of an earlier try
		for o := range s.ListObjectsIter(ctx, b.name, options) {
			if o.Err != nil {
				return o.Err
			}
			name, isFolder := strings.CutSuffix(strings.TrimPrefix(o.Key, start), "/")
			if !names.has(name) { // some services ignore StartAfter
				continue
			}
			if files = append(files, file{name, o.Size, isFolder}); len(files) == names.limit {
				break
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return files, ctx.Err() // a canceled listing ends without an error
}

// isMissing reports whether a read of key has failed with readErr because no such object exists. Amazon
// responds with 403 instead of 404 unless the credentials may list the whole bucket. In that case
// isMissing lists the key to find out, and returns any error of the listing.
func (s *session) isMissing(ctx context.Context, key string, readErr error) (bool, error) {
	refusal := minio.ToErrorResponse(readErr)
	if refusal.StatusCode != http.StatusForbidden && refusal.StatusCode != http.StatusBadRequest {
		return refusal.Code == minio.NoSuchKey, nil
	}
	for o := range s.ListObjectsIter(ctx, s.client.name, minio.ListObjectsOptions{Prefix: key}) {
		if o.Err != nil || o.Key == key {
			return false, o.Err
		}
	}
	return ctx.Err() == nil, ctx.Err()
}

func (b *bucket) exists(ctx context.Context, name string) (bool, error) {
	u := &upload{ctx: ctx, bucket: b, key: b.key(name)}
	return isTaken(b.do(ctx, u.checkAbsent))
}

func (b *bucket) remove(ctx context.Context, name string) error {
	key := b.key(name)
	if key == "" { // the bucket itself
		return nil
	}
	return b.do(ctx, func(s *session) error {
		if b.deletesVersions {
			return b.removeWithVersions(ctx, s, key)
		}
		return s.removeCurrent(ctx, key)
	})
}

// removeCurrent deletes an object, which a versioned bucket only hides behind a delete marker.
func (s *session) removeCurrent(ctx context.Context, key string) error {
	err := s.RemoveObject(ctx, s.client.name, key, minio.RemoveObjectOptions{})
	if minio.ToErrorResponse(err).Code == minio.NoSuchKey { // Google's response; Amazon reports success
		return nil
	}
	return err
}

func (b *bucket) removeUnfinished(ctx context.Context, folder string) error {
	return b.do(ctx, func(s *session) error {
		const page = 1000 // the next backup removes any further uploads
		found, err := s.ListMultipartUploads(ctx, b.name, b.keyPrefix(folder), "", "", "", page)
		for _, u := range found.Uploads {
			if err == nil && isInFolder(u.Key, b.keyPrefix(folder)) {
				err = s.AbortMultipartUpload(ctx, b.name, u.Key, u.UploadID)
			}
		}
		return err
	})
}
