// Package webhook verifies the signatures of Harepost deliveries. It depends only on the standard
// library.
//
//	v, err := webhook.New(webhook.Options{Secrets: []string{secret}})
//	http.Handle("POST /hook", v.Middleware(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
//		d, _ := webhook.FromContext(r.Context())
//		...
//	})))
//
// A handler behind [Verifier.Middleware] sees only requests that were recently signed with one of
// the secrets, and reads the body as usual. Other requests get 401, or 413 if too large. Harepost
// does not retry either status: the delivery becomes a dead letter, which can be replayed once the
// receiver has the right secret.
//
// # Schemes
//
// Harepost signs with two schemes, see [VerifyHarepost] and [VerifyStandard]. At least one must be
// present, and each one present must be valid. Signatures are compared in constant time. Their
// timestamp must be within [Options.Tolerance] of the receiver's clock, five minutes by default.
//
// # Rotation
//
// A Verifier accepts several secrets. To rotate, run "harepost secret rotate", add the new secret
// to the receivers with [Verifier.SetSecrets] or a restart, and remove the old one after the
// overlap. During the overlap Harepost signs with both, so either secret works.
//
// # Duplicates
//
// A delivery may arrive more than once: after a lost response or a crash, or because an attacker
// replays it within the tolerance. Signatures cannot detect this, so the receiver must deduplicate
// by id. [Delivery.ID] is the same for all attempts, and cannot be forged if [Delivery.Signed] is
// true. Store each id in the same transaction as its effects, and keep it for longer than
// deliveries are retried.
package webhook
