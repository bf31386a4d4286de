// Package space keeps the disk from filling up.
//
// A [Monitor] decides when sends must be refused. A [Compactor] frees the space of deleted data,
// and [LimitCompactions] keeps compactions from using the last free bytes. An [Outlook] foresees when
// the disk will be full, and tells the operator what to do.
package space
