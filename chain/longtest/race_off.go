//go:build !race

package longtest

const detectsRaces = false
