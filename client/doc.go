// Package client is a Go client for the Harepost REST API. It depends only on the standard library.
//
//	c, err := client.New("https://harepost.example", apiKey, client.Options{})
//	receipt, err := c.Send(ctx, client.Send{
//		Target:         "https://your-app.com/webhook",
//		Body:           order,
//		IdempotencyKey: "ord_123-paid",
//		Sign:           true,
//	})
//
// A response other than 2xx is returned as an [*Error], which errors.Is matches against [ErrNotFound],
// [ErrRateLimited] and so on. If no complete response arrives, the outcome is unknown, and a send may
// have been accepted. A send with an idempotency key is safe to retry, because Harepost returns the
// original receipt. The client retries only if [Options.Retries] is set, and then it retries only
// reads, and sends that have an idempotency key. Redirects are not followed. Responses are limited to
// 16 MiB, plus an allowance for batches and polls. A 2xx response that does not come from Harepost is
// an error. The client recognizes such a response because it lacks the expected fields or, for a call
// that returns no fields, the header X-Request-Id.
//
// [Client.SendBatch] submits many sends in one request, and a [Batcher] combines the sends of many
// goroutines. Lists are available as iterators, such as [Client.Deliveries], or by page, such as
// [Client.DeliveriesPage]. Bulk replays, cancellations and purges run as jobs on the server; see
// [Client.StartReplay] and [Client.WaitJob]. [Client.WaitDelivery] waits for one delivery.
//
// To send events to your customers' endpoints, see [Client.CreateApp], [Client.CreateEndpoint] and
// [Client.SendMessage]. To receive a provider's webhooks, see [Client.CreateInbox]. A program without
// a public address reads either kind of message with [Client.Poll].
//
// Receivers verify signatures with the subpackage webhook.
//
// A Client is safe for concurrent use. It starts no goroutines itself, although its [http.Client] does.
// A Batcher has one goroutine per request in flight and must be closed.
package client
