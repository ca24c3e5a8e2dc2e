package adminapi

import "errors"

// ErrUnavailable is returned if the masters have no leader. A retry may succeed.
var ErrUnavailable = errors.New("the masters have no leader: try again in a moment, or see `catena status`")

// ErrRemoved is returned instead of the status by a node that has left the cluster.
var ErrRemoved = errors.New("this node was removed from the cluster: ask another one")

// Refusal is the error for a valid request that the cluster refuses.
type Refusal struct {
	Reason string
	// Cause is optional, and is for programs: an error code of IAM, CauseUnfinishedRestore or CauseNeedsForce.
	Cause string
}

// CauseUnfinishedRestore means that the request needs RewindRequest.Restart.
const CauseUnfinishedRestore = "UnfinishedRestore"

// Error implements error.
func (r *Refusal) Error() string { return r.Reason }

// HasCause reports whether err is a Refusal with the given cause.
func HasCause(err error, cause string) bool {
	refusal, ok := errors.AsType[*Refusal](err)
	return ok && refusal.Cause == cause
}

// Temporary returns an error that matches ErrUnavailable, but has the text of its cause. That need not be the masters.
func Temporary(cause error) error { return temporary{cause} }

// Unconfirmed returns a Temporary error for a request whose outcome is unknown, for example because its time has run out.
func Unconfirmed(cause string) error {
	return Temporary(errors.New("the request was not confirmed (" + cause + "). A change may still take effect: see `catena status`, and try again"))
}

type temporary struct{ error }

// Is implements the interface of errors.Is.
func (temporary) Is(target error) bool { return target == ErrUnavailable }

// unknownPathError is the response of an earlier release to a newer request.
type unknownPathError string

func (e unknownPathError) Error() string { return string(e) }

// Problem is the response to a request that failed.
type Problem struct {
	Code    string `json:"code"`            // one of the [codes](#errors)
	Message string `json:"message"`         // for people
	Cause   string `json:"cause,omitempty"` // the cause of a refusal, for programs: an error code of IAM, `UnfinishedRestore` or `NeedsForce`
}
