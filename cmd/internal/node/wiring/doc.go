// Package wiring connects the masters, the stores, the gateway's backend and the removal worker of
// one process, with each other and with other nodes. The server and its simulator both use it, so
// the simulated tests run what ships.
package wiring
