package engine

// addTasks gives the runner all background work of the engine.
func (e *Engine) addTasks() {
	// Jobs.

	// Operator events.

	// Upkeep.
}
