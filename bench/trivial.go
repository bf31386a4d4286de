package bench

import "github.com/valyala/fasthttp"

// trivialAnswer resembles the engine's response to a send.
const trivialAnswer = `{"queue_id":"hr_01k0000000000000000000000000","status":"queued","created_at":"2026-01-01T00:00:00.000Z"}` + "\n"

// serveTrivial starts a server that responds with 202 to everything, to find the generator's limit.
func serveTrivial() (*server, error) {
	return serve("trivial", 1, func(ctx *fasthttp.RequestCtx) {
		ctx.SetStatusCode(fasthttp.StatusAccepted)
		ctx.SetContentType("application/json")
		ctx.SetBodyString(trivialAnswer)
	})
}
