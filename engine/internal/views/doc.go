// Package views groups the packages that answer questions about the data. It has no code.
//
//	reads      What became of this delivery, and which have failed?
//	history    Which messages and attempts does this application have?
//	finder     Which object is meant by this text?
//	stats      How many were there in the last day, and how many are failing?
//	trail      Who changed this?
//
// A view derives its result from stored data where it can, so that it costs a delivery no write
// and is right after a restart. Only the trail has records of its own, and the statistics a file.
package views
