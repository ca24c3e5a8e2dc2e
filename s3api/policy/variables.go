package policy

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// personKeys are the condition keys of people who sign in through OpenID or LDAP.
var personKeys = slices.Concat(qualify("jwt:", personClaims), qualify("ldap:", "username user groups"))

// otherKeys are the keys that a request can have besides trustKeys, personKeys, the claims of sessions and those of s3:.
var otherKeys = qualify("", "iam:PolicyARN catena:UsesPassword minio:action")

// absentS3Keys belong to features that Catena lacks.
var absentS3Keys = qualify("s3:", `
	AccessGrantScope AccessGrantsInstanceArn AccessGrantsLocationScope AccessPointNetworkOrigin AccessPointTag/ BucketTag/
	DataAccessPointAccount DataAccessPointArn ExistingJobOperation ExistingJobPriority InventoryAccessibleOptionalFields
	JobSuspendedCause RequestJobOperation RequestJobPriority destinationRegion isReplicationPauseRequest x-amz-bucket-namespace`)

// checkVariables returns an error for the first variable of a pattern that keeps it from matching as its author expects.
func checkVariables(p pattern) error {
	for _, t := range p.tokens {
		if t.kind == variableToken {
			if err := checkVariable(t.ref.key); err != nil {
				return err
			}
		} else if strings.Contains(t.text, "${") {
			return fmt.Errorf(`%.100q has a variable, which needs "Version": %q`, p.text, currentVersion)
		}
	}
	return nil
}

func checkVariable(key string) error {
	if key == "jwt:groups" || key == "ldap:groups" {
		return fmt.Errorf("the variable ${%s} matches nothing for a person in several groups: use it as a condition key, with ForAnyValue", key)
	}
	if canHaveValue(key) {
		return nil
	}
	if err := cmp.Or(checkSessionKey(key), CheckKey(key)); err != nil {
		return fmt.Errorf("the variable ${%.100s} never has a value: %w", key, err)
	}
	return fmt.Errorf("the variable ${%.100s} never has a value: no request here has that key", key)
}

// canHaveValue reports whether some request has a condition key. A provider may have any name that is not taken.
func canHaveValue(key string) bool {
	service, _, _ := strings.Cut(key, ":")
	name, _, isTagged := strings.Cut(key, "/")
	if isTagged {
		name += "/"
	}
	if slices.Contains(s3Keys, name) {
		return !slices.Contains(absentS3Keys, name)
	}
	isClaim := isSessionClaim(key) && !isServiceKey(key) && service != "jwt" && service != "ldap"
	return isClaim || slices.Contains(slices.Concat(trustKeys, personKeys, otherKeys), name)
}
