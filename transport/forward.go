package transport

import (
	"net/http"
	"slices"
)

// forwards reports whether the proxy gets the requests to dest themselves, in absolute form, instead
// of a CONNECT. Most HTTP proxies require that for http. A proxy connects to the host in such a
// request, so it is used only where the proxy resolves names.
//
// Such a connection is kept for its destination, like a tunnel. Sharing it would let one receiver's
// surplus bytes, if a proxy passed them on, become another's response.
func (d *proxyDialer) forwards(dest destination) bool {
	return d.resolves && !dest.tls && !d.isSOCKS()
}

// absoluteForm converts head, the result of appendHead, in place into the head for the proxy.
func (p *Proxy) absoluteForm(head []byte, method string, dest destination) []byte {
	var origin [len("http://:65535") + 253]byte
	head = slices.Insert(head, len(method)+len(" "), appendHost(append(origin[:0], "http://"...), dest)...)
	head = p.appendAuthorization(head[:len(head)-len("\r\n")])
	if bodyless(method) { // a response from the proxy's cache would count as a delivery
		head = appendHeader(head, "Cache-Control", "no-cache, no-store")
	}
	return append(head, "\r\n"...)
}

// ownResponse returns the fault if the proxy has made the response to a forwarded request itself,
// and removes the response from res: the page would name the proxy, and a 403 would end the
// delivery. It returns nil if the response is the receiver's, as far as can be known.
func (d *proxyDialer) ownResponse(head *responseHead, dest destination, res *Result) *fault {
	own := head.status == http.StatusProxyAuthRequired || head.status >= 300 && head.mark.proxy != unknownProxy
	if !own && !head.mark.invented {
		return nil
	}
	res.forgetResponse()
	if !own {
		return faultGarbage
	}
	return d.explain(verdictOf(head), dest, res)
}
