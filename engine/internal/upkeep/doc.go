// Package upkeep groups the packages that maintain the stored data in the background. It has no code.
//
//	retention     drops expired data, and the data of deleted accounts
//	erasure       removes the bytes of erased data from the disk
//	timecheck     watches the clock, and repairs what a wrong one has planned
//	shipping      reads the log for the backup target
//	lineagestore  stores the lineage of the data, and whether the server is a copy
//
// Their loops are tasks of package runner.
package upkeep
