package conns

import (
	"math/bits"
	"sync"

	"github.com/valyala/fasthttp"
)

const maxPooledBodyBits = 20 // 1 MiB

// bodyPools holds request buffers that are too large to stay with a connection. Pool i holds
// buffers of 2^i bytes. fasthttp rounds up in the same way, so a pooled buffer is no larger than a
// new one. The garbage collector empties unused pools.
var bodyPools [maxPooledBodyBits + 1]sync.Pool // of *[]byte

// bodyPool returns the pool for a body of n bytes, or nil if that size is not pooled.
func bodyPool(n int) *sync.Pool {
	if n <= KeptBytes || n > 1<<maxPooledBodyBits {
		return nil
	}
	return &bodyPools[bits.Len(uint(n-1))]
}

// LendBodyBuffer gives req a pooled buffer, if there is one, before its n bytes are read.
func LendBodyBuffer(req *fasthttp.Request, n int) {
	if pool := bodyPool(n); pool != nil {
		if buf, ok := pool.Get().(*[]byte); ok {
			req.SwapBody(*buf)
		}
	}
}

// RecycleBodyBuffer takes a large buffer from req. Nothing may refer to the body any more.
func RecycleBodyBuffer(req *fasthttp.Request) {
	size := cap(req.Body())
	if pool := bodyPool(size); pool != nil && size&(size-1) == 0 {
		pool.Put(new(req.SwapBody(nil)[:0]))
	}
	req.ReleaseBody(KeptBytes)
}
