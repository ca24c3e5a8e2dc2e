// Package rescue has `catena recover`, the one command for going on after a loss, and `catena backup`.
//
// recover.go collects the facts, lets package recovery choose a way, shows its plan, and asks for consent. The ways are in
// recover_running.go, recover_stopped.go and restore.go. `catena restore` is an older form that skips the plan.
package rescue
