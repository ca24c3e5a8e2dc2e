//go:build !amd64

package md5x8

const hasVectors = false

func blocks(*[4][Lanes]uint32, *[Lanes]*byte, int) { panic("md5x8: no vector instructions") }
