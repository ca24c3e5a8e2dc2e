// Package phrase formats counts, sizes, lists and tables for messages to operators.
package phrase
