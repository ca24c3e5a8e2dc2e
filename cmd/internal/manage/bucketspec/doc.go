// Package bucketspec describes the wanted settings of a bucket, and gives them to it.
//
// It writes only what differs, with compare-and-set. So several gateways can apply a spec at once, and a policy statement or
// a rule that a client adds meanwhile is not lost.
package bucketspec
