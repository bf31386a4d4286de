package account

// MostSecrets is the old name of MaxSecrets.
//
// Deprecated: use [MaxSecrets].
const MostSecrets = MaxSecrets
