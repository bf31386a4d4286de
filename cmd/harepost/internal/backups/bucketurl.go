package backups

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/s3utils"
)

// parseBucket reads s3://BUCKET/PREFIX, with the optional parameters endpoint and region. Its errors do
// not repeat the whole text, which may have a secret.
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
	b := &bucket{name: name, prefix: path.Clean("/" + prefix)[1:], query: query}
	parameters, err := url.ParseQuery(query)
	if err != nil || strings.Contains(query, "#") {
		return nil, errors.New("its parameters are malformed: write ?endpoint=https://HOST&region=NAME")
	}
	for name, values := range parameters {
		if name != "endpoint" && name != "region" {
			return nil, fmt.Errorf("it has the parameter %.40q; only endpoint and region exist", name)
		}
		if len(slices.Compact(values)) > 1 {
			return nil, fmt.Errorf("it has the parameter %s twice: remove one", name)
		}
	}
	b.region = cmp.Or(parameters.Get("region"), variable("AWS_REGION"), variable("AWS_DEFAULT_REGION"))
	b.endpoint, err = parseEndpoint(parameters.Get("endpoint"))
	return b, err
}

// variable returns an environment variable without the line end that a secret's file often adds.
func variable(name string) string { return strings.TrimSpace(os.Getenv(name)) }

// parseEndpoint returns the server that the URL or the environment names, or nil for Amazon's.
func parseEndpoint(text string) (*url.URL, error) {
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
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || strings.Trim(u.Path, "/") != "" {
		return nil, fmt.Errorf("%s is %.100q; it must be a URL without a path, such as https://s3.example.com", source, text)
	}
	return u, nil
}

// findCredentials chooses a source of credentials in the order of Amazon's tools. The library's own
// chain would hide a source's error, and continue without credentials.
func (b *bucket) findCredentials() (*credentials.Credentials, error) {
	id, secret := variable("AWS_ACCESS_KEY_ID"), variable("AWS_SECRET_ACCESS_KEY")
	switch {
	case id != "" && secret != "":
		return credentials.NewStaticV4(id, secret, variable("AWS_SESSION_TOKEN")), nil
	case id != "" || secret != "":
		return nil, errors.New("only one of AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY is set: set both")
	case hasCredentialsFile():
		return credentials.NewFileAWSCredentials("", ""), nil
	case cmp.Or(variable("AWS_WEB_IDENTITY_TOKEN_FILE"), variable("AWS_CONTAINER_CREDENTIALS_FULL_URI"), variable("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI")) != "",
		b.endpoint == nil && !strings.EqualFold(variable("AWS_EC2_METADATA_DISABLED"), "true"): // only Amazon knows an instance's role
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
