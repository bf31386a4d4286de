package qstash

import (
	"bytes"
	"slices"

	"github.com/valyala/fasthttp"
	"golang.org/x/net/http/httpguts"

	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/web"
)

// optionPrefix begins the headers that configure a message.
const optionPrefix = "Upstash-"

// withQueryOptions wraps a handler, which then finds a parameter such as upstash-delay among the
// headers. Another service's webhook can set nothing but the URL.
func withQueryOptions(handle web.Handler) web.Handler {
	return func(c *web.Call) error {
		if len(c.HTTP.URI().QueryString()) > 0 {
			if err := copyOptions(c.HTTP.QueryArgs(), &c.HTTP.Request.Header); err != nil {
				return err
			}
		}
		return handle(c)
	}
}

func copyOptions(query *fasthttp.Args, header *fasthttp.RequestHeader) error {
	for name, value := range query.All() {
		if !hasPrefixFold(name, optionPrefix) {
			continue
		}
		switch earlier := header.PeekBytes(name); {
		case !httpguts.ValidHeaderFieldName(string(name)), !httpguts.ValidHeaderFieldValue(string(value)):
			return problem.Refused("parameter "+problem.Quote(name), "it has a character that a header cannot have; remove it")
		case len(earlier) > 0 && !bytes.Equal(earlier, value):
			return problem.Refused("parameter "+problem.Quote(name), "the query and the headers give it two values; keep one")
		}
		header.SetBytesKV(name, value)
	}
	return nil
}

// isOption reports whether a raw parameter of the query is one that withQueryOptions reads.
func isOption(parameter []byte) bool {
	var buf [64]byte
	name, _, _ := bytes.Cut(parameter, []byte("="))
	return hasPrefixFold(fasthttp.AppendUnquotedArg(buf[:0], name), optionPrefix)
}

// refuseOptions refuses the options that a route would not apply. applied lists the others.
func refuseOptions(c *web.Call, reason string, applied ...string) error {
	for name, value := range c.HTTP.Request.Header.All() {
		option, ours := bytes.CutPrefix(name, []byte(optionPrefix))
		if ours && len(value) > 0 && !isPassive(option) && !slices.Contains(applied, string(name)) {
			return problem.Refused("header "+problem.Quote(name), reason)
		}
	}
	return nil
}
