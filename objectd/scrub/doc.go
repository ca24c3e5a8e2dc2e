// Package scrub reads everything on a store again at a bounded rate, so that damage is found while other copies are intact.
package scrub
