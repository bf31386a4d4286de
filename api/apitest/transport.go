package apitest

import (
	"bytes"
	"io"
	"net/http"
)

// Transport wraps base and checks every response. It reads the whole body before returning. If that
// fails, the response is not checked and the caller gets the same read error.
func (c *Checker) Transport(base http.RoundTripper, report func(error)) http.RoundTripper {
	return roundTripper(func(req *http.Request) (*http.Response, error) {
		resp, err := base.RoundTrip(req)
		if err != nil {
			return nil, err
		}
		body, err := io.ReadAll(resp.Body)
		resp.Body.Close()
		if err != nil {
			resp.Body = io.NopCloser(io.MultiReader(bytes.NewReader(body), errorReader{err}))
			return resp, nil
		}
		resp.Body = io.NopCloser(bytes.NewReader(body))
		if err := c.Check(req.Method, req.URL.RequestURI(), resp.StatusCode, resp.Header, body); err != nil {
			report(err)
		}
		return resp, nil
	})
}

type roundTripper func(*http.Request) (*http.Response, error)

func (f roundTripper) RoundTrip(req *http.Request) (*http.Response, error) { return f(req) }

// errorReader is a reader that always returns err.
type errorReader struct{ err error }

func (b errorReader) Read([]byte) (int, error) { return 0, b.err }
