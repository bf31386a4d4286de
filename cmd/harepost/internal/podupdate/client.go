package podupdate

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"
)

const requestTimeout = 10 * time.Second

// A client calls Kubernetes' API with a pod's service account. The official client would add
// dozens of modules for five requests.
type client struct {
	http       *http.Client
	tokenFile  string
	sets, pods string // the URLs of the namespace's collections, with a final slash
}

// newClient reads the files in dir and the variables that Kubernetes gives to each pod.
func newClient(dir string) (*client, error) {
	host, port := os.Getenv("KUBERNETES_SERVICE_HOST"), os.Getenv("KUBERNETES_SERVICE_PORT")
	if host == "" || port == "" {
		return nil, errors.New("KUBERNETES_SERVICE_HOST and KUBERNETES_SERVICE_PORT are not set: run this command in a pod")
	}
	ca, caErr := os.ReadFile(filepath.Join(dir, "ca.crt"))
	namespace, namespaceErr := os.ReadFile(filepath.Join(dir, "namespace"))
	if err := errors.Join(caErr, namespaceErr); err != nil {
		return nil, fmt.Errorf("read the service account: %w: set automountServiceAccountToken in the pod", err)
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(ca) {
		return nil, fmt.Errorf("%s has no certificate", filepath.Join(dir, "ca.crt"))
	}
	origin, scope := "https://"+net.JoinHostPort(host, port), "/v1/namespaces/"+strings.TrimSpace(string(namespace))
	return &client{
		http:      &http.Client{Timeout: requestTimeout, Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}},
		tokenFile: filepath.Join(dir, "token"),
		sets:      origin + "/apis/apps" + scope + "/statefulsets/",
		pods:      origin + "/api" + scope + "/pods/",
	}, nil
}

func (c *client) statefulSet(ctx context.Context, name string) (*statefulSet, error) {
	set := &statefulSet{}
	return set, c.call(ctx, http.MethodGet, c.sets+name, nil, set)
}

func (c *client) pod(ctx context.Context, name string) (*pod, error) {
	p := &pod{Metadata: metadata{Name: name}}
	err := c.call(ctx, http.MethodGet, c.pods+name, nil, p)
	if refusal, ok := errors.AsType[*statusError](err); ok && refusal.code == http.StatusNotFound {
		return p, nil
	}
	return p, err
}

type object = map[string]any

// promoteRevision makes the controller create pods from the newest template.
func (c *client) promoteRevision(ctx context.Context, set *statefulSet) error {
	patch := object{"status": object{"currentRevision": set.Status.UpdateRevision}}
	return c.call(ctx, http.MethodPatch, c.sets+set.Metadata.Name+"/status", patch, nil)
}

// evict deletes a pod if its disruption budget allows, unless it has been replaced.
func (c *client) evict(ctx context.Context, p *pod) error {
	return c.call(ctx, http.MethodPost, c.pods+p.Metadata.Name+"/eviction", object{
		"apiVersion": "policy/v1", "kind": "Eviction", "metadata": object{"name": p.Metadata.Name},
		"deleteOptions": object{"preconditions": object{"uid": p.Metadata.UID}},
	}, nil)
}

// delete deletes a pod, unless it has changed since it was read.
func (c *client) delete(ctx context.Context, p *pod) error {
	options := object{"preconditions": object{"uid": p.Metadata.UID, "resourceVersion": p.Metadata.ResourceVersion}}
	return c.call(ctx, http.MethodDelete, c.pods+p.Metadata.Name, options, nil)
}

// A statusError is the API's refusal of a request.
type statusError struct {
	code    int
	Message string
}

func (e *statusError) Error() string { return fmt.Sprintf("status %d: %s", e.code, e.Message) }

// call sends body as JSON, and decodes the response into result. Either may be nil.
func (c *client) call(ctx context.Context, method, url string, body, result any) error {
	token, err := os.ReadFile(c.tokenFile) // the kubelet renews it
	if err != nil {
		return fmt.Errorf("read the service account's token: %w", err)
	}
	var encoded []byte
	if body != nil {
		if encoded, err = json.Marshal(body); err != nil {
			return err
		}
	}
	req, err := http.NewRequestWithContext(ctx, method, url, bytes.NewReader(encoded))
	if err != nil {
		return err
	}
	req.Header.Set("Authorization", "Bearer "+strings.TrimSpace(string(token)))
	req.Header.Set("Content-Type", "application/json")
	if method == http.MethodPatch {
		req.Header.Set("Content-Type", "application/merge-patch+json")
	}
	resp, err := c.http.Do(req)
	if err != nil {
		return fmt.Errorf("call Kubernetes' API, which network policies must allow: %w", err)
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	switch {
	case err != nil:
	case resp.StatusCode/100 != 2:
		refusal := &statusError{code: resp.StatusCode}
		if json.Unmarshal(text, refusal) != nil {
			refusal.Message = http.StatusText(resp.StatusCode)
		}
		err = refusal
	case result != nil:
		err = json.Unmarshal(text, result)
	}
	if err != nil {
		return fmt.Errorf("%s %s: %w", method, req.URL.Path, err)
	}
	return nil
}
