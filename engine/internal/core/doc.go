// Package core holds the resources that all parts of the engine share: the state, the log, the
// current term, the clock and the engine's lifetime.
//
// A part changes the state in three steps. It reads [Core.Term], decides from [Core.State], and
// calls [Core.Propose] with that term. The log refuses the command if leadership has changed
// meanwhile. The package starts no goroutine.
package core
