package command

// MostControlled is the old name of MaxControlled.
//
// Deprecated: use [MaxControlled].
const MostControlled = MaxControlled

// MostSwept is the old name of MaxSwept.
//
// Deprecated: use [MaxSwept].
const MostSwept = MaxSwept
