// Package bucketedit gives a bucket the settings of a bucketspec.Spec.
//
// It writes only what differs, with compare-and-set. So several gateways can apply a spec at once, and a policy statement or
// a rule that a client adds meanwhile is not lost.
package bucketedit
