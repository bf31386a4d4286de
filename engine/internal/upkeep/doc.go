// Package upkeep groups the packages that maintain the stored data in the background. It has no code.
//
//	retention     drops expired data, and the data of deleted accounts
//	erasure       removes the bytes of erased data from the disk
//	timecheck     watches the clock, and reschedules attempts that were scheduled with a wrong clock
//	shipping      reads the log for continuous backup
//	lineagestore  stores the data's backup timeline, and whether the server may deliver after a restore
//
// Their loops are tasks of package runner.
package upkeep
