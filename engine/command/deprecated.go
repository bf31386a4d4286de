package command

// MostControlled is the old name of MaxControlled.
//
// Deprecated: use [MaxControlled].
const MostControlled = MaxControlled

// MostSwept is the old name of MaxSwept.
//
// Deprecated: use [MaxSwept].
const MostSwept = MaxSwept

// MostKeyUses is the old name of MaxKeyUses.
//
// Deprecated: use [MaxKeyUses].
const MostKeyUses = MaxKeyUses

// MostBatchHead is the old name of MaxBatchHead.
//
// Deprecated: use [MaxBatchHead].
const MostBatchHead = MaxBatchHead
