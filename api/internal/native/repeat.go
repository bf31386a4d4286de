package native

import (
	"cmp"
	"crypto/aes"
	"crypto/cipher"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/engine/command"
)

// repeatKey is the documented parameter of the routes that handleOnce wraps.
const repeatKey = "RepeatKey"

// idempotencyKey returns the request's header Idempotency-Key, which may be empty.
func (h *Handlers) idempotencyKey(c *web.Call) ([]byte, error) {
	key := c.HTTP.Request.Header.Peek(web.HeaderIdempotencyKey)
	return key, problem.CheckText(web.HeaderIdempotencyKey, string(key), 0, h.Sends.IdempotencyKeyChars)
}

// handleOnce wraps a handler, so that the repeat of a request with an idempotency key gets the first response.
//
// A response may have a new API key, of which the server must keep only a hash. So it is encrypted with
// a key that only the same request, with the same credential, yields again. An open sign-up has no
// credential, and a stranger could guess the rest, so its response is not stored.
func (h *Handlers) handleOnce(handle web.Handler) web.Handler {
	return func(c *web.Call) error {
		key, err := h.idempotencyKey(c)
		if err != nil {
			return err
		}
		credential, _ := h.credential(&c.HTTP.Request.Header) // authorize has checked it
		if len(key) == 0 || c.Route.Access == Signup && !c.Caller.IsOperator() {
			return handle(c)
		}
		sum := web.HashParts(key, credential, c.HTTP.URI().PathOriginal(), c.HTTP.URI().QueryString(), c.HTTP.PostBody())
		block, _ := aes.NewCipher(sum[16:]) // the size is valid
		aead, err := cipher.NewGCMWithRandomNonce(block)
		if err != nil {
			return err
		}
		if c.Route.Doc.NoStore {
			c.HTTP.Response.Header.Set(fasthttp.HeaderCacheControl, "no-store")
		}
		request := web.Repeatable{Owner: cmp.Or(c.Account, command.ServerAccount), Hash: [16]byte(sum[:16]), Cipher: aead}
		return h.replays.Once(c, request, func() (store bool, err error) {
			err = handle(c)
			return !c.Reads, err
		})
	}
}
