// Package intake groups the packages that turn incoming messages into commands. It has no code.
//
//	messages  messages and resends, and the disabling of endpoints that keep failing
//	inboxes   the messages that providers send to an inbox
//
// Package engine itself accepts sends.
package intake
