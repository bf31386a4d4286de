package backups

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/encrypt"
	"github.com/minio/minio-go/v7/pkg/s3utils"
)

// bucketParameters are the optional parameters of a bucket's URL.
var bucketParameters = []string{"endpoint", "region", "addressing", "sse", "sse-kms-key-id"}

// parseBucket reads s3://BUCKET/PREFIX with its parameters. Its errors do not repeat the whole text,
// which may have a secret.
func parseBucket(text string) (*bucket, error) {
	const form = "s3://BUCKET/PREFIX"
	scheme, rest, _ := strings.Cut(text, "://")
	if !strings.EqualFold(scheme, "s3") {
		return nil, errors.New("it must be a directory or " + form + "; for another service than Amazon's, add ?endpoint=https://HOST")
	}
	// Like Amazon's command line, the prefix is literal text without escapes.
	place, query, _ := strings.Cut(rest, "?")
	if strings.Contains(place, "@") && strings.ContainsAny(strings.Split(place, "/")[0], ":@") {
		return nil, errors.New("it must not have credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY")
	}
	name, prefix, _ := strings.Cut(place, "/")
	if err := s3utils.CheckValidBucketName(name); err != nil || strings.Contains(name, ":") {
		return nil, fmt.Errorf("%q is not the name of a bucket: write %s, and give a server as ?endpoint=https://HOST", name, form)
	}
	b := &bucket{bucketClient: &bucketClient{name: name}, prefix: path.Clean("/" + prefix)[1:], query: query}
	parameters, err := url.ParseQuery(query)
	if err != nil || strings.Contains(query, "#") {
		return nil, errors.New("its parameters are malformed: write ?endpoint=https://HOST&region=NAME")
	}
	for name, values := range parameters {
		if !slices.Contains(bucketParameters, name) {
			return nil, fmt.Errorf("it has the parameter %.40q; only these exist: %s", name, strings.Join(bucketParameters, ", "))
		}
		if len(slices.Compact(values)) > 1 {
			return nil, fmt.Errorf("it has the parameter %s twice: remove one", name)
		}
	}
	b.region = cmp.Or(parameters.Get("region"), variable("AWS_REGION"), variable("AWS_DEFAULT_REGION"))
	if b.endpoint, err = parseEndpoint(parameters.Get("endpoint"), name); err != nil {
		return nil, err
	}
	if b.addressing, err = parseAddressing(parameters.Get("addressing"), b.host()); err != nil {
		return nil, err
	}
	b.encryption, err = parseEncryption(parameters.Get("sse"), parameters.Get("sse-kms-key-id"))
	return b, err
}

// parseAddressing returns whether the bucket's name goes into the host name or into the path.
func parseAddressing(text, host string) (minio.BucketLookupType, error) {
	isTencent := strings.HasPrefix(host, "cos.") && strings.HasSuffix(host, ".myqcloud.com")
	switch {
	case text == "virtual" && net.ParseIP(host) != nil:
		return 0, fmt.Errorf("addressing=virtual puts the bucket's name before the endpoint's host, but %s is an address: give a host name, or write addressing=path", host)
	case text == "virtual", text == "" && isTencent:
		return minio.BucketLookupDNS, nil
	case text == "path":
		return minio.BucketLookupPath, nil
	case text == "":
		return minio.BucketLookupAuto, nil // the library knows Amazon, Google and Alibaba
	}
	return 0, fmt.Errorf("addressing is %.40q: write addressing=virtual for https://BUCKET.HOST, or addressing=path for https://HOST/BUCKET", text)
}

// parseEncryption returns the server-side encryption that uploads request, or nil for none.
func parseEncryption(kind, keyID string) (encrypt.ServerSide, error) {
	switch {
	case kind != "" && kind != "AES256" && kind != "aws:kms":
		return nil, fmt.Errorf("sse is %.40q: write sse=AES256 or sse=aws:kms", kind)
	case keyID != "" && kind != "aws:kms":
		return nil, errors.New("sse-kms-key-id needs sse=aws:kms: write that, or remove the key's id")
	case strings.ContainsFunc(keyID, func(r rune) bool { return r <= ' ' || r > '~' }):
		return nil, errors.New("sse-kms-key-id has a space or a character outside ASCII: write the key's id, alias or ARN")
	case kind == "aws:kms":
		return encrypt.NewSSEKMS(keyID, nil)
	case kind == "AES256":
		return encrypt.NewSSE(), nil
	}
	return nil, nil
}

// variable returns an environment variable without the line end that a secret's file often adds.
func variable(name string) string { return strings.TrimSpace(os.Getenv(name)) }

// parseEndpoint returns the server that the URL or the environment names, or nil for Amazon's.
func parseEndpoint(text, bucketName string) (*url.URL, error) {
	source := "endpoint"
	for _, name := range []string{"AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"} {
		if text == "" {
			text, source = variable(name), name
		}
	}
	if text == "" {
		return nil, nil
	}
	if strings.Contains(text, "@") {
		return nil, fmt.Errorf("%s must not have credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY", source)
	}
	if strings.ContainsAny(strings.TrimRight(text, "?#"), "?#") {
		return nil, fmt.Errorf("%s has a query or a fragment, which no request would carry: write a URL such as https://s3.example.com", source)
	}
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" {
		return nil, fmt.Errorf("%s is %.100q; it must be a URL such as https://s3.example.com", source, text)
	}
	u.Path = strings.TrimSuffix(path.Clean("/"+u.Path), "/")
	if path.Base(u.Path) == bucketName { // as Cloudflare's console shows it
		return nil, fmt.Errorf("%s ends with the bucket's name, which each request adds: remove /%s from it", source, bucketName)
	}
	return u, nil
}

// findCredentials chooses a source of credentials in the order of Amazon's tools. The library's own
// chain would hide a source's error, and continue without credentials.
func (c *bucketClient) findCredentials() (*credentials.Credentials, error) {
	id, secret := variable("AWS_ACCESS_KEY_ID"), variable("AWS_SECRET_ACCESS_KEY")
	switch {
	case id != "" && secret != "":
		return credentials.NewStaticV4(id, secret, variable("AWS_SESSION_TOKEN")), nil
	case id != "" || secret != "":
		return nil, errors.New("only one of AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY is set: set both")
	case hasCredentialsFile():
		return credentials.NewFileAWSCredentials("", ""), nil
	case cmp.Or(variable("AWS_WEB_IDENTITY_TOKEN_FILE"), variable("AWS_CONTAINER_CREDENTIALS_FULL_URI"), variable("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI")) != "",
		c.endpoint == nil && !strings.EqualFold(variable("AWS_EC2_METADATA_DISABLED"), "true"): // only Amazon's S3 accepts an EC2 instance role
		return credentials.NewIAM(""), nil
	}
	return nil, errors.New("there are no credentials for the bucket: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY")
}

func hasCredentialsFile() bool {
	if variable("AWS_SHARED_CREDENTIALS_FILE") != "" {
		return true
	}
	home, err := os.UserHomeDir()
	if err == nil {
		_, err = os.Stat(filepath.Join(home, ".aws", "credentials"))
	}
	return err == nil
}
