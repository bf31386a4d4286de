// Package wording checks that the code's own terms stay out of what users read. It has only tests.
package wording
