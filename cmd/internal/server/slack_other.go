//go:build !linux

package server

// raiseTimerSlack does nothing, because only Linux has that setting.
func raiseTimerSlack() {}
