// Package disklife tests the life of one server's disks at random, on small real file systems. It has only tests.
//
// A seed chooses each step: a client's writes, an operator's command, or a fault. The test then waits for the work to end, and follows
// the advice of the status if it cannot. It checks "fits" and "survives" by filling or breaking a copy of the stopped server.
package disklife
