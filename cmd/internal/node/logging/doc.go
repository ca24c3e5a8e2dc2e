// Package logging creates the logger of a process. It escapes what could control a terminal, and never blocks a server.
package logging
