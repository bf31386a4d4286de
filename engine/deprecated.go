package engine

// LeastRate is the old name of MinRate.
//
// Deprecated: use [MinRate].
const LeastRate = MinRate

// MostRate is the old name of MaxRate.
//
// Deprecated: use [MaxRate].
const MostRate = MaxRate

// MostParallelism is the old name of MaxParallelism.
//
// Deprecated: use [MaxParallelism].
const MostParallelism = MaxParallelism
