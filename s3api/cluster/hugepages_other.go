//go:build !linux

package cluster

func adviseHugePages([]byte) {}
