// Package upkeep groups the packages that work in the background. It has no code.
//
//	jobs       long changes that users start, such as replays and purges
//	retention  drops expired data, and that of deleted accounts
//	erasure    removes the bytes of erased data from the disk
//	space      keeps the disk from filling up
//	timecheck  watches the clock, and repairs what a wrong one has planned
//	shipping   reads the log for the backup target
//	lineagestore  stores the lineage of the data, and whether the server is a copy
//
// Their loops are tasks of package runner.
package upkeep
