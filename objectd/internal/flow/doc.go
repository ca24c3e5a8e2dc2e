// Package flow keeps uploads from sending faster than the links between hosts deliver.
//
// All chains between two hosts share one queue. A fixed window that fills a fast link puts many seconds into the queue of a
// slow one, and operations then time out behind it. So a window follows the rate: it is what arrived in the last half second,
// plus a constant. It doubles with each round trip until the queue holds that half second. The constant makes the windows on one
// link converge to equal rates.
//
// The package has no clock and no lock.
package flow
