// Package rule describes what is replicated to where. It is pure, and its types are stored as JSON.
package rule
