package api

import (
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/engine"
)

const maxAccountNameChars = 128

// createAccount handles POST /v1/accounts. Its response is the only one that shows the API key.
func (s *Server) createAccount(c *call) error {
	change := engine.AccountChange{Trusted: &s.o.TrustedAccounts}
	w, err := s.parseObject(c.http.PostBody(), func(d *decoder, name []byte) error {
		if string(name) == "name" || string(name) == "trusted" {
			return accountField(d, name, &change)
		}
		return d.skipUnknown(name)
	})
	if err != nil {
		return err
	}
	if change.Name == nil {
		return missing("name")
	}
	create := s.engine.CreateAccount
	if *change.Trusted {
		if create = s.engine.CreateTrustedAccount; s.o.OpenSignup && !s.isAdmin(bearer(&c.http.Request.Header)) && !s.o.TrustedAccounts {
			return errTrustNeedsAdmin
		}
	}
	created, err := create(s.ctx, *change.Name)
	if err != nil {
		return err
	}
	b := append([]byte(nil), `{"account_id":`...)
	b = appendString(b, created.Account.ID.String())
	b = append(b, `,"name":`...)
	b = appendString(b, created.Account.Name)
	b = append(b, `,"api_key":`...)
	b = appendString(b, created.APIKey)
	b = append(b, `,"signing_secret":`...)
	b = appendString(b, created.SigningSecret)
	if created.Account.Trusted {
		b = append(b, `,"trusted":true`...)
	}
	b = append(b, `,"created_at":`...)
	b = appendTime(b, created.Account.CreatedAt)
	b = w.appendWarnings(b)
	writeSecret(c, fasthttp.StatusCreated, append(b, '}', '\n'))
	return nil
}

func checkAccountName(name string) error {
	if n, ok := isPrintable([]byte(name)); !ok || n == 0 || n > maxAccountNameChars {
		return refusedValue("name", name, "it must have 1 to "+strconv.Itoa(maxAccountNameChars)+
			" printable characters, without a space at either end")
	}
	return nil
}

// listKeys handles GET /v1/keys. The engine limits the keys per account, so there is no paging.
func (s *Server) listKeys(c *call) error {
	keys, err := s.engine.Keys(s.ctx, c.account)
	if err != nil {
		return err
	}
	b := append([]byte(nil), `{"data":[`...)
	for i := range keys {
		if i > 0 {
			b = append(b, ',')
		}
		b = append(b, '{')
		b = appendKeyFields(b, &keys[i])
		b = append(b, `,"last_used_at":`...)
		b = appendTimeOrNull(b, keys[i].LastUsed)
		b = append(b, '}')
	}
	b = s.warnOfParameters(c).appendWarnings(append(b, ']'))
	writeJSON(c.http, fasthttp.StatusOK, append(b, '}', '\n'))
	return nil
}

// createKey handles POST /v1/keys. Its response is the only one that shows the key.
func (s *Server) createKey(c *call) error {
	w, err := s.parseEmptyObject(c)
	if err != nil {
		return err
	}
	key, secret, err := s.engine.CreateKey(s.ctx, c.account)
	if err == nil {
		err = s.confirmOperatorKey(c, key.ID)
	}
	if err != nil {
		return err
	}
	b := append([]byte(nil), '{')
	b = appendKeyFields(b, &key)
	b = append(b, `,"api_key":`...)
	b = appendString(b, secret)
	b = w.appendWarnings(b)
	writeSecret(c, fasthttp.StatusCreated, append(b, '}', '\n'))
	return nil
}

// deleteKey handles DELETE /v1/keys/{id} and returns 204.
func (s *Server) deleteKey(c *call) error {
	id, err := engine.ParseKeyID(c.param)
	if err != nil {
		return errNotFound
	}
	if err := s.engine.RevokeKey(s.ctx, c.account, id); err != nil {
		return err
	}
	c.http.SetStatusCode(fasthttp.StatusNoContent)
	return nil
}

// getSigningSecret handles GET /v1/signing-secret.
func (s *Server) getSigningSecret(c *call) error {
	secret, err := s.engine.SigningSecret(s.ctx, c.account)
	if err != nil {
		return err
	}
	b := append([]byte(nil), `{"signing_secret":`...)
	b = appendString(b, secret)
	writeSecret(c, fasthttp.StatusOK, append(b, '}', '\n'))
	return nil
}

const (
	defaultOverlap = 24 * time.Hour
	maxOverlap     = 30 * 24 * time.Hour
)

// rotateSigningSecret handles POST /v1/signing-secret/rotate. Its body may be absent.
func (s *Server) rotateSigningSecret(c *call) error {
	overlap := defaultOverlap
	w, err := s.parseOptionalObject(c.http.PostBody(), func(d *decoder, name []byte) error {
		if string(name) != "overlap_seconds" {
			return d.skipUnknown(name)
		}
		n, given, err := d.whole("overlap_seconds")
		if err != nil || !given {
			return err
		}
		const maxSeconds = int64(maxOverlap / time.Second)
		if n < 0 || n > maxSeconds {
			return invalid("overlap_seconds", strconv.FormatInt(n, 10), "from 0 to "+strconv.FormatInt(maxSeconds, 10))
		}
		overlap = time.Duration(n) * time.Second
		return nil
	})
	if err != nil {
		return err
	}
	created, err := s.engine.RotateSigningSecret(s.ctx, c.account, overlap)
	if err != nil {
		return err
	}
	b := append([]byte(nil), `{"signing_secret":`...)
	b = appendString(b, created.SigningSecret)
	b = append(b, `,"previous_expire_at":`...)
	b = appendTime(b, created.PreviousExpireAt)
	b = w.appendWarnings(b)
	writeSecret(c, fasthttp.StatusOK, append(b, '}', '\n'))
	return nil
}

func appendKeyFields(b []byte, k *engine.Key) []byte {
	b = append(b, `"id":`...)
	b = appendString(b, k.ID.String())
	b = append(b, `,"prefix":`...)
	b = appendString(b, k.Prefix)
	b = append(b, `,"created_at":`...)
	return appendTime(b, k.CreatedAt)
}

// writeSecret writes a response that caches must not store.
func writeSecret(c *call, status int, b []byte) {
	c.http.Response.Header.Set(fasthttp.HeaderCacheControl, "no-store")
	writeJSON(c.http, status, b)
}

// stringMember reads a body whose one known member is a required string.
func (s *Server) stringMember(c *call, field string) (string, *warnings, error) {
	text, found := "", false
	w, err := s.parseObject(c.http.PostBody(), func(d *decoder, name []byte) error {
		if string(name) != field {
			return d.skipUnknown(name)
		}
		v, given, err := d.str(field)
		text, found = string(v), given
		return err
	})
	if err != nil {
		return "", nil, err
	}
	if !found {
		return "", nil, missing(field)
	}
	return text, w, nil
}

// missing returns the error for a required string field that is absent.
func missing(field string) error {
	return &problem{status: fasthttp.StatusBadRequest, message: field + " is missing", detail: field + " must be a string"}
}

// parseEmptyObject parses an optional body on a route that has no fields.
func (s *Server) parseEmptyObject(c *call) (*warnings, error) {
	return s.parseOptionalObject(c.http.PostBody(), (*decoder).skipUnknown)
}

// parseOptionalObject is like parseObject, but accepts an empty body.
func (s *Server) parseOptionalObject(body []byte, member func(d *decoder, name []byte) error) (*warnings, error) {
	if len(body) == 0 {
		return &warnings{}, nil
	}
	return s.parseObject(body, member)
}

// parseObject parses a body that is a JSON object. It calls member to read each value.
func (s *Server) parseObject(body []byte, member func(d *decoder, name []byte) error) (*warnings, error) {
	d := &decoder{}
	d.limit = s.o.Warnings
	d.reset(body)
	if utf8.Valid(d.src) {
		d.rewind(true)
	}
	if err := d.openBody(); err != nil {
		return nil, err
	}
	for {
		name, more, err := d.next()
		if err != nil {
			return nil, err
		}
		if !more {
			return &d.warnings, d.closeBody("object")
		}
		if err := member(d, name); err != nil {
			return nil, err
		}
	}
}
