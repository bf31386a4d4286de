package qstash

import (
	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/problem"
)

// ChatPath is where the libraries call Upstash's language models. It is outside the dialect's root.
const ChatPath = "llm/v1/chat/completions"

// ErrChat is the response to a request for ChatPath.
var ErrChat = &problem.Problem{
	Status:  fasthttp.StatusNotFound,
	Message: "chat completions are not supported",
	Detail:  "they are a service of Upstash's cloud; give the library another provider, which it calls directly",
}
