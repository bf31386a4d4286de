package backups

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/lifecycle"
)

const (
	// versionSettingsEvery is how often a bucket is asked for its versioning, lock and lifecycle rules.
	versionSettingsEvery = time.Hour

	// maxSearchedVersions bounds the search for old versions in a bucket whose versioning is suspended.
	maxSearchedVersions = 10_000
)

// A versionState is what is known about the versions under a bucket's prefix.
type versionState struct {
	mu       sync.Mutex // guards the rest
	askedAt  time.Time
	settings versionSettings
	refusals map[string]error // why versions were not deleted, by their folder's key prefix
}

// versionSettings are a bucket's settings for object versions. A setting that the service does not
// report is false.
type versionSettings struct {
	isVersioned    bool
	hasOldVersions bool // from before versioning was suspended
	isLocked       bool // new objects get a retention period
	isExpiring     bool // a lifecycle rule deletes noncurrent versions
}

// noteRefusal records the error with which the service refused to delete versions in a folder. A nil
// refusal clears the record.
func (v *versionState) noteRefusal(keyPrefix string, refusal error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.refusals == nil {
		v.refusals = map[string]error{}
	}
	v.refusals[keyPrefix] = refusal
	if refusal == nil {
		delete(v.refusals, keyPrefix)
	}
}

// lockedMessage matches how Amazon and MinIO refuse to delete a locked version.
var lockedMessage = regexp.MustCompile(`(?i)object ?lock|\bWORM\b|retention|legal hold`)

func (b *bucket) retainsDeleted(ctx context.Context, beatFolder string) (string, error) {
	err := b.refreshVersionSettings(ctx)
	v := &b.versions
	v.mu.Lock()
	defer v.mu.Unlock()
	var refusal error
	if len(v.refusals) > 0 {
		refusal = v.refusals[slices.Min(slices.Collect(maps.Keys(v.refusals)))]
	}
	advice := b.versionAdvice(v.settings, refusal)
	if advice != "" && beatFolder != "" {
		advice += " Old heartbeats stay too, 8,640 a day, and slow down listings. To remove only them, add a lifecycle rule for the prefix " +
			b.keyPrefix(beatFolder) + " with a NoncurrentVersionExpiration of 1 day and ExpiredObjectDeleteMarker."
	}
	return advice, err
}

// versionAdvice explains why the bucket keeps deleted backups and how to change that, or returns "".
func (b *bucket) versionAdvice(s versionSettings, refusal error) string {
	const stay = "deleted backups stay in it with their erased payloads"
	isBackblaze := strings.HasSuffix(b.host(), ".backblazeb2.com")
	isVersioned := s.isVersioned || isBackblaze || b.keptVersion.Load()
	scope := "the whole bucket"
	if b.prefix != "" {
		scope = "the prefix " + b.keyPrefix("")
	}
	rule := "add a lifecycle rule for " + scope + " with NoncurrentVersionExpiration and ExpiredObjectDeleteMarker"
	if isBackblaze {
		rule = `set its lifecycle to "Keep only the last version"`
	}
	isLocked := s.isLocked || refusal != nil && lockedMessage.MatchString(refusal.Error())
	switch {
	case isLocked && s.isExpiring:
		return fmt.Sprintf("The bucket %s has object lock, so %s until their lock ends and its lifecycle rule expires them.", b.name, stay)
	case isLocked:
		return fmt.Sprintf("The bucket %s has object lock, so %s. To have them deleted when their lock ends, %s.", b.name, stay, rule)
	case s.isExpiring, !isVersioned && !s.hasOldVersions, b.deletesVersions && refusal == nil:
		return ""
	case refusal != nil:
		return fmt.Sprintf("The bucket %s refuses to delete versions (%.60s), so %s. Unless they have an object lock, allow s3:ListBucketVersions and s3:DeleteObjectVersion, or %s.",
			b.name, minio.ToErrorResponse(refusal).Code, stay, rule)
	}
	cause := "is versioned"
	if !isVersioned {
		cause = "has versions from before its versioning was suspended"
	}
	return fmt.Sprintf("The bucket %s %s, so %s. To end that, %s, or start the server with --backup-delete-versions.", b.name, cause, stay, rule)
}

// refreshVersionSettings asks the bucket for its settings, if that is due. A failure keeps the old ones.
func (b *bucket) refreshVersionSettings(ctx context.Context) error {
	v := &b.versions
	v.mu.Lock()
	isDue := time.Since(v.askedAt) >= versionSettingsEvery
	if isDue {
		v.askedAt = time.Now()
	}
	v.mu.Unlock()
	if !isDue {
		return nil
	}
	var settings versionSettings
	err := b.do(ctx, func(s *session) (err error) {
		settings, err = b.askVersionSettings(ctx, s)
		return err
	})
	v.mu.Lock()
	defer v.mu.Unlock()
	if err == nil {
		v.settings = settings
	} else if errors.Is(ctx.Err(), context.Canceled) { // no failure of the bucket
		v.askedAt = time.Time{}
	}
	return err
}

// askVersionSettings reads the bucket's settings. It skips each setting that the service does not
// support or the credentials may not read.
func (b *bucket) askVersionSettings(ctx context.Context, s *session) (found versionSettings, _ error) {
	versioning, err := s.GetBucketVersioning(ctx, b.name)
	if err == nil {
		found.isVersioned = versioning.Enabled()
		b.keptVersion.Store(false) // the setting supersedes what earlier deletions have shown
		if versioning.Suspended() {
			found.hasOldVersions, err = b.hasOldVersions(ctx, s)
		}
	}
	if err != nil && !isRefused(err) {
		return found, err
	}
	_, mode, _, _, err := s.GetObjectLockConfig(ctx, b.name)
	found.isLocked = mode != nil && mode.IsValid()
	if err != nil && !isRefused(err) {
		return found, err
	}
	rules, err := s.GetBucketLifecycle(ctx, b.name)
	if err == nil {
		found.isExpiring = slices.ContainsFunc(rules.Rules, b.isExpiredBy)
	} else if !isRefused(err) {
		return found, err
	}
	return found, nil
}

// hasOldVersions reports whether an object under the prefix has a version from before versioning was
// suspended. An ordinary deletion does not remove such a version.
func (b *bucket) hasOldVersions(ctx context.Context, s *session) (bool, error) {
	searched := 0
	for o := range s.ListObjectsIter(ctx, b.name, minio.ListObjectsOptions{Prefix: b.keyPrefix(""), WithVersions: true, Recursive: true}) {
		searched++
		if o.Err != nil || searched > maxSearchedVersions {
			return false, o.Err
		}
		if !o.IsDeleteMarker && o.VersionID != "" && o.VersionID != "null" {
			return true, nil
		}
	}
	return false, ctx.Err()
}

// isExpiredBy reports whether a rule deletes every noncurrent version under the prefix.
func (b *bucket) isExpiredBy(r lifecycle.Rule) bool {
	f, expiration := r.RuleFilter, r.NoncurrentVersionExpiration
	isSelective := !f.Tag.IsEmpty() || len(f.And.Tags) > 0 ||
		f.ObjectSizeLessThan > 0 || f.ObjectSizeGreaterThan > 0 || f.And.ObjectSizeLessThan > 0 || f.And.ObjectSizeGreaterThan > 0
	return r.Status == "Enabled" && expiration.NoncurrentDays > 0 && expiration.NewerNoncurrentVersions == 0 && !isSelective &&
		strings.HasPrefix(b.keyPrefix(""), r.Prefix+f.Prefix+f.And.Prefix) // a rule sets only one of these prefixes
}
