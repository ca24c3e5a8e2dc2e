// Package rungroup starts the parts of a process in order, and stops them in reverse order.
//
// Group.Run starts the parts, then waits for a signal, for the failure of a part, or for the end
// of its context. To stop, it does the following:
//
//  1. It calls NotReady, so that the readiness probe fails and load balancers stop sending
//     requests.
//  2. It waits for DrainDelay, while requests are still accepted.
//  3. It stops the parts within DrainTimeout. The gateway started last, so it stops first and
//     can finish its requests. A part that hangs is left behind after some more seconds.
//
// A second signal makes Run return ErrForced at once. After the failure of a part, there is no
// DrainDelay, and Run returns the error of the part.
//
// The package reads no flags, installs no signal handlers and never exits the process.
package rungroup
