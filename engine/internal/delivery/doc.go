// Package delivery groups the packages that make attempts. It has no code.
//
//	dispatch      the workers, and the steps of every attempt; start here
//	polls         serves polling endpoints, whose consumers fetch their messages
//	profile       what differs between a send, a message and a QStash message
//	transform     the request that an endpoint's script asks for
//	oauth         access tokens for receivers
//	callbackbody  the bodies of callbacks
//	destinations  the settings and the present state of lanes
//	schedbridge   the conversions between the scheduler and the state
//
// Package engine/delivery defines a delivery's values, package scheduler chooses the next attempt,
// and package transport sends its request.
package delivery
