//go:build !linux

package main

// raiseTimerSlack does nothing, because only Linux has that setting.
func raiseTimerSlack() {}
