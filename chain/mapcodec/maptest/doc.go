// Package maptest generates the maps of large clusters for tests.
package maptest
