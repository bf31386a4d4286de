package transport

// codeProxy marks a fault of the forward proxy itself. It never reaches a Result.
const codeProxy Code = "proxy"

// proxyFailure returns the fault of a proxy that has given no verdict on the target: it cannot be
// reached, hangs, closes, speaks another protocol or rejects the credentials.
func proxyFailure(detail string) *fault { return &fault{codeProxy, detail} }

// publicCode returns the code that a Result shows.
func (f *fault) publicCode() Code {
	switch {
	case f == faultProxyTimeout:
		return CodeTimeout
	case f.code == codeProxy:
		return CodeConnectionRefused
	}
	return f.code
}
