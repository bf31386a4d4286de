// Package views groups the packages that answer questions about the data. It has no code.
//
//	reads      What became of this delivery, and which have failed?
//	history    Which messages and attempts does this application have?
//	finder    Which objects match this search text?
//	stats     How many deliveries were there in the last day, and how many receivers are failing?
//	trail     Who changed this object?
//
// A view derives its result from data that is stored anyway, where it can. The view then adds no
// write to a delivery, and is correct after a restart. There are two exceptions: the audit trail
// stores its own records, and the statistics are saved in local files.
package views
