package backups

import (
	"crypto/hmac"
	"crypto/md5"
	"crypto/sha256"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/harepost/harepost/test/must"
)

// A mockBucket is an S3 server with the bucket "pail". It verifies each request's signature.
type mockBucket struct {
	root        string            // the path before the keys; "/pail/" by default
	versioning  string            // "", Enabled or Suspended
	settings    map[string]string // the responses to ?lifecycle and ?object-lock
	condition   int               // what it does with If-None-Match, if not conditionEnforced
	hasNoTokens bool              // it drops metadata

	// refuse returns the status and code of an error, or 0. A negative status loses the real response.
	refuse func(r *http.Request) (status int, code string)

	address     string
	connections atomic.Int64

	mu       sync.Mutex // guards the rest, and the settings during a request
	objects  map[string][]mockVersion
	uploads  map[string]*mockVersion // by key, which is also their id
	requests []string
}

type mockVersion struct {
	id, token, etag string
	data, sums      []byte
	isMarker        bool
}

// start returns a target with the prefix "a/b" and the parameters, which may have another endpoint.
func (m *mockBucket) start(t *testing.T, parameters string) *bucket {
	for name, value := range map[string]string{"ACCESS_KEY_ID": "id", "SECRET_ACCESS_KEY": "secret", "REGION": "", "DEFAULT_REGION": ""} {
		t.Setenv("AWS_"+name, value)
	}
	if m.objects, m.uploads = map[string][]mockVersion{}, map[string]*mockVersion{}; m.root == "" {
		m.root = "/pail/"
	}
	s := httptest.NewUnstartedServer(m)
	s.Config.ConnState = func(_ net.Conn, state http.ConnState) {
		if state == http.StateNew {
			m.connections.Add(1)
		}
	}
	s.Start()
	t.Cleanup(s.Close)
	m.address = s.Listener.Addr().String()
	t.Setenv("AWS_ENDPOINT_URL_S3", s.URL)
	b, err := parseBucket("s3://pail/a/b?" + parameters)
	must.NoError(t, err)
	b.dialAddress = m.address
	t.Cleanup(b.close)
	return b
}

// takeRequests returns the methods of the requests since the last call, each with its first parameter.
func (m *mockBucket) takeRequests() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	defer func() { m.requests = nil }()
	return strings.Join(m.requests, " ")
}

// stored returns each key with a letter for each version: d for data, m for a delete marker.
func (m *mockBucket) stored() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	var text []string
	for _, key := range slices.Sorted(maps.Keys(m.objects)) {
		letters := ""
		for _, v := range m.objects[key] {
			letters += map[bool]string{false: "d", true: "m"}[v.isMarker]
		}
		if letters != "" {
			text = append(text, strings.TrimPrefix(key, "a/b/")+":"+letters)
		}
	}
	return strings.Join(text, " ")
}

var mockAuthorization = regexp.MustCompile(`Credential=id/(\S+), SignedHeaders=(\S+), Signature=(\w+)`)

// hasValidSignature verifies Signature Version 4 over the path as it was sent, without the library.
func hasValidSignature(r *http.Request) bool {
	found := mockAuthorization.FindStringSubmatch(r.Header.Get("Authorization"))
	if found == nil {
		return false
	}
	sentPath, _, _ := strings.Cut(r.RequestURI, "?")
	canonical := fmt.Sprintf("%s\n%s\n%s\n", r.Method, sentPath, strings.ReplaceAll(r.URL.Query().Encode(), "+", "%20"))
	r.Header.Set("Host", r.Host)
	for name := range strings.SplitSeq(found[2], ";") {
		canonical += name + ":" + r.Header.Get(name) + "\n"
	}
	canonical += "\n" + found[2] + "\n" + r.Header.Get("X-Amz-Content-Sha256")
	signed := fmt.Sprintf("AWS4-HMAC-SHA256\n%s\n%s\n%x", r.Header.Get("X-Amz-Date"), found[1], sha256.Sum256([]byte(canonical)))
	key := []byte("AWS4secret")
	for _, part := range append(strings.Split(found[1], "/"), signed) {
		mac := hmac.New(sha256.New, key)
		mac.Write([]byte(part))
		key = mac.Sum(nil)
	}
	return fmt.Sprintf("%x", key) == found[3] && (strings.Contains(found[1], "/north/") || r.URL.Query().Has("location"))
}

func (m *mockBucket) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	m.mu.Lock()
	defer m.mu.Unlock()
	parameter, _, _ := strings.Cut(r.URL.RawQuery, "=")
	m.requests = append(m.requests, strings.TrimSuffix(r.Method+"?"+parameter, "?"))
	status, code := 0, ""
	key, found := strings.CutPrefix(r.URL.Path, m.root)
	switch {
	case !hasValidSignature(r):
		status, code = 403, "SignatureDoesNotMatch"
	case !found:
		status, code = 404, "NoSuchBucket"
	case m.refuse != nil:
		status, code = m.refuse(r)
	}
	if status < 0 {
		m.serveObject(httptest.NewRecorder(), r, key, body)
		panic(http.ErrAbortHandler)
	} else if status == 0 && key == "" {
		status, code = m.serveBucket(w, r)
	} else if status == 0 {
		status, code = m.serveObject(w, r, key, body)
	}
	if w.Header().Set("Content-Type", "application/xml"); status == 200 && !r.URL.Query().Has("uploadId") {
		fmt.Fprint(w, "<ListBucketResult><KeyCount>0</KeyCount></ListBucketResult>") // it has ignored the query
	} else if status != 0 {
		code, message, _ := strings.Cut(code, " ")
		w.WriteHeader(status)
		fmt.Fprintf(w, "<Error><Code>%s</Code><Message>refused %s</Message></Error>", code, message)
	}
}

func (m *mockBucket) current(key string) (v mockVersion, exists bool) {
	if all := m.objects[key]; len(all) > 0 {
		return all[len(all)-1], !all[len(all)-1].isMarker
	}
	return v, false
}

func (m *mockBucket) add(key string, v mockVersion) (id string) {
	if v.id = "null"; m.versioning == "Enabled" {
		v.id = fmt.Sprint("v", len(m.objects[key]))
	}
	m.objects[key] = append(slices.DeleteFunc(m.objects[key], func(old mockVersion) bool { return old.id == v.id }), v)
	return v.id
}

// serveBucket ignores delimiters, as some services do.
func (m *mockBucket) serveBucket(w io.Writer, r *http.Request) (status int, code string) {
	q := r.URL.Query()
	list := func(root string, keys []string, item func(key string)) {
		fmt.Fprintf(w, "<%s>", root)
		for _, key := range keys {
			if strings.HasPrefix(key, q.Get("prefix")) {
				item(key)
			}
		}
		fmt.Fprintf(w, "</%s>", root)
	}
	keys := slices.Sorted(maps.Keys(m.objects))
	parameter, _, _ := strings.Cut(r.URL.RawQuery, "=")
	switch setting := m.settings[parameter]; {
	case q.Has("location"):
		fmt.Fprint(w, "<LocationConstraint>north</LocationConstraint>")
	case q.Has("versioning"):
		fmt.Fprintf(w, "<VersioningConfiguration><Status>%s</Status></VersioningConfiguration>", m.versioning)
	case q.Has("uploads"):
		list("ListMultipartUploadsResult", slices.Collect(maps.Keys(m.uploads)), func(key string) {
			fmt.Fprintf(w, "<Upload><Key>%s</Key><UploadId>%[1]s</UploadId></Upload>", key)
		})
	case q.Has("versions"):
		list("ListVersionsResult", keys, func(key string) {
			for i, v := range slices.Backward(m.objects[key]) {
				fmt.Fprintf(w, "<%s><Key>%s</Key><VersionId>%s</VersionId><IsLatest>%t</IsLatest></%[1]s>",
					map[bool]string{false: "Version", true: "DeleteMarker"}[v.isMarker], key, v.id, i == len(m.objects[key])-1)
			}
		})
	case q.Has("list-type"):
		list("ListBucketResult", keys, func(key string) {
			if v, exists := m.current(key); exists {
				fmt.Fprintf(w, "<Contents><Key>%s</Key><Size>%d</Size></Contents>", key, len(v.data))
			}
		})
	case setting != "":
		fmt.Fprint(w, setting)
	default:
		return 404, "NoSuchConfiguration"
	}
	return 0, ""
}

func (m *mockBucket) serveObject(w http.ResponseWriter, r *http.Request, key string, body []byte) (status int, code string) {
	q, sum := r.URL.Query(), md5.Sum(body)
	stored, exists := m.current(key)
	sent := mockVersion{token: r.Header.Get("X-Amz-Meta-Upload"), data: body, etag: fmt.Sprintf("%x", sum)}
	u, isConditional := m.uploads[key], r.Header.Get("If-None-Match") == "*"
	if m.hasNoTokens {
		sent.token = ""
	}
	switch {
	case q.Has("uploadId") && u == nil:
		return 404, "NoSuchUpload"
	case isConditional && m.condition == conditionRefused:
		return 501, "NotImplemented"
	case isConditional && exists && m.condition != conditionIgnored:
		return 412, "PreconditionFailed"
	case q.Has("uploads"):
		m.uploads[key] = &sent
		fmt.Fprintf(w, "<InitiateMultipartUploadResult><UploadId>%s</UploadId></InitiateMultipartUploadResult>", key)
	case q.Has("partNumber"):
		u.data, u.sums = append(u.data, body...), append(u.sums, sum[:]...)
		w.Header().Set("ETag", `"`+sent.etag+`"`)
	case r.Method == http.MethodPost:
		u.etag = fmt.Sprintf("%x-%d", md5.Sum(u.sums), len(u.sums)/md5.Size)
		m.add(key, *u)
		delete(m.uploads, key)
		fmt.Fprint(w, "<CompleteMultipartUploadResult><Bucket>pail</Bucket></CompleteMultipartUploadResult>")
	case r.Method == http.MethodPut:
		w.Header().Set("X-Amz-Version-Id", m.add(key, sent))
	case r.Method == http.MethodDelete:
		if q.Has("uploadId") {
			delete(m.uploads, key)
		} else if q.Has("versionId") || m.versioning == "" {
			m.objects[key] = slices.DeleteFunc(m.objects[key], func(v mockVersion) bool { return v.id == q.Get("versionId") || m.versioning == "" })
		} else {
			w.Header().Set("X-Amz-Delete-Marker", "true")
			w.Header().Set("X-Amz-Version-Id", m.add(key, mockVersion{isMarker: true}))
		}
		w.WriteHeader(http.StatusNoContent)
	case !exists:
		return 404, "NoSuchKey"
	default:
		w.Header().Set("ETag", `"`+stored.etag+`"`)
		w.Header().Set("X-Amz-Meta-Upload", stored.token)
		http.ServeContent(w, r, "", time.Unix(1, 0), strings.NewReader(string(stored.data)))
	}
	return 0, ""
}

// refusing returns a mockBucket's refuse for the requests whose method, path and query match a pattern.
func refusing(pattern string, status int, code string) func(*http.Request) (int, string) {
	matches := regexp.MustCompile(pattern).MatchString
	return func(r *http.Request) (int, string) {
		if matches(r.Method + " " + r.RequestURI) {
			return status, code
		}
		return 0, ""
	}
}
