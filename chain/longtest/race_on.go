//go:build race

package longtest

const detectsRaces = true
