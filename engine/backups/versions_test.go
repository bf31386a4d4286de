package backups

import (
	"io"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7"

	"github.com/harepost/harepost/test/must"
)

func lifecycleWith(status, filter, expiration string) map[string]string {
	return map[string]string{"lifecycle": "<LifecycleConfiguration><Rule><Status>" + status + "</Status><Filter>" + filter +
		"</Filter><NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays>" + expiration + "</NoncurrentVersionExpiration></Rule></LifecycleConfiguration>"}
}

func TestRetainsDeletedSaysWhyVersionsStay(t *testing.T) {
	const versioned, settings = "is versioned", "versioning|lifecycle|object-lock"
	locked := lifecycleWith("Enabled", "", "")
	locked["object-lock"] = "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule><DefaultRetention>" +
		"<Mode>COMPLIANCE</Mode><Days>9</Days></DefaultRetention></Rule></ObjectLockConfiguration>"
	enabled := func(settings map[string]string) *mockBucket {
		return &mockBucket{versioning: "Enabled", settings: settings}
	}
	for name, c := range map[string]struct {
		*mockBucket
		deletesVersions bool
		left, advice    string // after a put and a remove
	}{
		"plain":              {&mockBucket{}, false, "", ""},
		"plain, 501":         {&mockBucket{refuse: refusing(settings, 501, "NotImplemented")}, false, "", ""},
		"versioned":          {enabled(nil), false, "x:dm", "for the prefix a/b/ with NoncurrentVersionExpiration"},
		"versioned, 403":     {&mockBucket{versioning: "Enabled", refuse: refusing(settings, 403, "AccessDenied")}, false, "x:dm", versioned},
		"suspended":          {&mockBucket{versioning: "Suspended"}, false, "x:m", ""},
		"suspended, 403":     {&mockBucket{versioning: "Suspended", refuse: refusing(settings, 403, "AccessDenied")}, false, "x:m", ""},
		"query ignored":      {&mockBucket{versioning: "Suspended", refuse: refusing("versions|lifecycle|object-lock", 200, "")}, false, "x:m", ""},
		"rule":               {enabled(lifecycleWith("Enabled", "<Prefix>a/</Prefix>", "")), false, "x:dm", ""},
		"disabled rule":      {enabled(lifecycleWith("Disabled", "", "")), false, "x:dm", versioned},
		"narrow rule":        {enabled(lifecycleWith("Enabled", "<Prefix>a/b/c</Prefix>", "")), false, "x:dm", versioned},
		"rule with a tag":    {enabled(lifecycleWith("Enabled", "<Tag><Key>k</Key><Value>v</Value></Tag>", "")), false, "x:dm", versioned},
		"rule keeps one":     {enabled(lifecycleWith("Enabled", "", "<NewerNoncurrentVersions>1</NewerNoncurrentVersions>")), false, "x:dm", versioned},
		"rule and lock":      {enabled(locked), false, "x:dm", "until their lock ends"},
		"flag":               {enabled(nil), true, "", ""},
		"flag, plain":        {&mockBucket{}, true, "", ""},
		"flag, plain, 501":   {&mockBucket{refuse: refusing("versions", 501, "NotImplemented")}, true, "", ""},
		"flag, no listing":   {&mockBucket{versioning: "Enabled", refuse: refusing("versions", 403, "AccessDenied")}, true, "x:dm", "s3:ListBucketVersions"},
		"flag, no deletion":  {&mockBucket{versioning: "Enabled", refuse: refusing("versionId", 403, "AccessDenied")}, true, "x:dm", "s3:DeleteObjectVersion"},
		"flag, MinIO's lock": {&mockBucket{versioning: "Enabled", refuse: refusing("versionId=v0", 400, "InvalidRequest Object is WORM protected")}, true, "x:dm", "has object lock"},
	} {
		t.Run(name, func(t *testing.T) {
			b := c.start(t, "")
			if c.deletesVersions {
				DeleteVersions(b)
			}
			must.NoError(t, putString(t, b, "x", "erased"))
			must.NoError(t, b.remove(t.Context(), "x"))
			must.NoError(t, b.removeVersions(t.Context(), ""))
			must.Equal(t, "the versions", c.stored(), c.left)
			checkAdvice(t, b, c.advice)
		})
	}
}

func checkAdvice(t *testing.T, target Target, want string) {
	t.Helper()
	advice, err := target.retainsDeleted(t.Context(), "")
	if err != nil || !strings.Contains(advice, want) || want == "" && advice != "" {
		t.Errorf("the advice is %q, %v; want %q", advice, err, want)
	}
}

func TestRetainsDeletedAsksOnceAnHour(t *testing.T) {
	m := &mockBucket{versioning: "Enabled"}
	b := m.start(t, "")
	must.NoError(t, putString(t, b, "x", ""))
	checkAdvice(t, b, "is versioned")
	m.takeRequests()
	m.versioning = "Suspended"
	checkAdvice(t, b, "is versioned")
	must.Equal(t, "the requests", m.takeRequests(), "")
	b.versions.askedAt = b.versions.askedAt.Add(-versionSettingsEvery)
	checkAdvice(t, b, "before its versioning was suspended")
}

func TestBackblazeIsAlwaysVersioned(t *testing.T) {
	b, err := parseBucket("s3://pail?endpoint=https://s3.us-west-004.backblazeb2.com")
	must.NoError(t, err)
	must.Equal(t, "the advice", b.versionAdvice(versionSettings{}, nil), "The bucket pail is versioned, so deleted backups stay in it with their erased payloads. "+
		`To end that, set its lifecycle to "Keep only the last version", or start the server with --backup-delete-versions.`)
}

func TestDeleteVersionsSparesCurrentObjectsOtherNamesAndSubfolders(t *testing.T) {
	m := &mockBucket{versioning: "Enabled"}
	b := m.start(t, "")
	for _, name := range []string{"f/x", "f/x2", "f/y", "f/sub/x", "f2/x"} {
		must.NoError(t, putString(t, b, name, ""))
		must.NoError(t, b.remove(t.Context(), name))
	}
	must.NoError(t, putString(t, b, "f/x", ""))
	must.NoError(t, putString(t, b, "f/y", ""))
	DeleteVersions(b)
	for _, name := range []string{"f/x", "f/missing", "f"} {
		must.NoError(t, b.remove(t.Context(), name))
	}
	must.Equal(t, "after remove", m.stored(), "f/sub/x:dm f/x2:dm f/y:dmd f2/x:dm")

	m.refuse = refusing("x2.versionId=v0", 403, "AccessDenied because object protected by object lock")
	must.NoError(t, b.removeVersions(t.Context(), "f"))
	must.Equal(t, "with a lock", m.stored(), "f/sub/x:dm f/x2:dm f/y:d f2/x:dm")
	checkAdvice(t, b, "has object lock")
	m.takeRequests()
	m.refuse = nil
	must.NoError(t, b.removeVersions(t.Context(), "f"))
	must.Equal(t, "after the lock", m.stored(), "f/sub/x:dm f/y:d f2/x:dm")
	checkAdvice(t, b, "")
}

func TestWrongCredentialsAreNotTakenForAMissingPermission(t *testing.T) {
	m := &mockBucket{versioning: "Enabled"}
	b := m.start(t, "region=north")
	DeleteVersions(b)
	t.Setenv("AWS_SECRET_ACCESS_KEY", "wrong")
	checkErrorHas(t, b.removeVersions(t.Context(), "f"), "AWS_SECRET_ACCESS_KEY")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
	checkAdvice(t, b, "")
}

func TestHeartbeatCostsOnePutAndOneDeletion(t *testing.T) {
	m := &mockBucket{versioning: "Enabled"}
	b := m.start(t, "region=north")
	advice, err := b.retainsDeleted(t.Context(), "store-a/alive")
	must.NoError(t, err)
	must.Equal(t, "the rule in "+advice, strings.Contains(advice, "store-a/alive/ with a NoncurrentVersionExpiration"), true)

	DeleteVersions(b)
	m.takeRequests()
	must.NoError(t, b.put(once(t.Context()), "beat", 0, func(io.Writer) error { return nil }))
	must.NoError(t, b.remove(t.Context(), "beat"))
	requests := m.takeRequests()
	must.Equal(t, "reads in "+requests+", and the versions", []any{strings.Contains(requests, "GET"), strings.Contains(requests, "HEAD"), m.stored()}, []any{false, false, ""})
}

func TestDailyCapIsNotBlamedOnTheCredentials(t *testing.T) {
	refusal := minio.ErrorResponse{Code: minio.AccessDenied, Message: "Transaction cap exceeded, see the Caps & Alerts page to increase your cap."}
	checkErrorHas(t, new(bucketClient).explain(refusal), "raise the cap")
}
