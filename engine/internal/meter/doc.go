// Package meter defines the engine's counters and histograms. They are updated as events happen, so
// the cost of a scrape does not depend on the size of the state.
package meter
