package iam

import (
	"fmt"

	"catena/s3api/objects"
	"catena/s3api/s3err"
)

// The error codes of IAM and STS that S3 does not have.
const (
	DeleteConflict          s3err.Code = "DeleteConflict"
	EntityAlreadyExists     s3err.Code = "EntityAlreadyExists"
	ExpiredIdentityToken    s3err.Code = "ExpiredTokenException"
	IDPCommunicationError   s3err.Code = "IDPCommunicationError"
	InvalidAction           s3err.Code = "InvalidAction"
	InvalidIdentityToken    s3err.Code = "InvalidIdentityToken"
	InvalidInput            s3err.Code = "InvalidInput"
	InvalidParameterValue   s3err.Code = "InvalidParameterValue"
	MissingParameter        s3err.Code = "MissingParameter"
	LimitExceeded           s3err.Code = "LimitExceeded"
	MalformedPolicyDocument s3err.Code = "MalformedPolicyDocument"
	NoSuchEntity            s3err.Code = "NoSuchEntity"
	PackedPolicyTooLarge    s3err.Code = "PackedPolicyTooLarge"
	Throttling              s3err.Code = "Throttling"
	UnmodifiableEntity      s3err.Code = "UnmodifiableEntity"
	ValidationError         s3err.Code = "ValidationError"
)

// Errorf returns an error with the status that IAM has for the code.
func Errorf(code s3err.Code, format string, args ...any) error {
	status := 400
	switch code {
	case s3err.AccessDenied:
		status = 403
	case NoSuchEntity:
		status = 404
	case DeleteConflict, EntityAlreadyExists, LimitExceeded:
		status = 409
	}
	return &s3err.Error{Code: code, Status: status, Message: fmt.Sprintf(format, args...)}
}

// storeError returns the client's error for a failure to read or write records.
func storeError(err error) error {
	if objects.KindOf(err) == objects.KindNeedsUpgrade {
		return s3err.NewMessage(s3err.NotImplemented, "This cluster still has the data format of an earlier release, which has no "+
			"accounts or users. Its operator must update all servers and then run `catena upgrade`.")
	}
	if objects.KindOf(err) == objects.KindFull {
		return Errorf(LimitExceeded, "The store is full, so identities and policies cannot grow. You can still deactivate keys, and detach or delete policies.")
	}
	return s3err.New(s3err.ServiceUnavailable).WithCause(err)
}
