// Package monitoring groups the packages that judge whether deliveries are going well. It has no code.
//
//	customers  the health of endpoints, and the rankings of the worst
//	events     the events that notify the operator
package monitoring
