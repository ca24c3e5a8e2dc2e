package reconcile

import (
	"slices"
	"strings"

	"catena/s3api/iam"
)

// warnOfUndeclared names the rights and keys that a user or group has beyond its entry. An Addition removes nothing,
// but somebody who has deleted a grant or replaced a key in the file may believe that this has revoked it.
func (a *Addition) warnOfUndeclared(e present, want Identity, policies []managedPolicy) {
	kept := slices.Concat(undeclaredPolicies(e, want, policies), undeclaredGroups(e, want), undeclaredKeys(e, want))
	if len(kept) > 0 {
		a.Warn(e.id.String() + " keeps what the file does not declare: " + strings.Join(kept, "; ") + ". A run never revokes anything")
	}
}

func undeclaredPolicies(e present, want Identity, policies []managedPolicy) (kept []string) {
	for _, inline := range e.stored.Inline {
		buckets := inline.Buckets
		for _, preset := range want.Presets {
			if preset.Name == inline.Name {
				buckets = without(buckets, preset.Buckets)
			}
		}
		if len(buckets) > 0 {
			kept = append(kept, inline.Name+" in "+strings.Join(buckets, ", "))
		}
	}
	for _, arn := range e.stored.Attached {
		if !slices.ContainsFunc(policies, func(m managedPolicy) bool { return m.arn == arn }) {
			kept = append(kept, "the policy "+iam.ParseARN(arn).Name)
		}
	}
	return kept
}

func undeclaredGroups(e present, want Identity) (kept []string) {
	for _, group := range without(e.stored.Groups, want.Groups) {
		kept = append(kept, "the group "+group)
	}
	for _, stored := range e.stored.ProviderGroups {
		isDeclared := slices.ContainsFunc(want.ProviderGroups, func(text string) bool {
			name, err := iam.ParseProviderGroup(text)
			return err == nil && iam.IsSameProviderGroup(stored, name)
		})
		if !isDeclared {
			kept = append(kept, "the people of "+stored)
		}
	}
	return kept
}

// undeclaredKeys returns nothing for an entry without keys, because that user gets its keys in another way.
func undeclaredKeys(e present, want Identity) (kept []string) {
	if len(want.Keys) == 0 {
		return nil
	}
	for _, stored := range e.stored.Keys {
		isDeclared := slices.ContainsFunc(want.Keys, func(k Key) bool { return k.ID == stored.ID })
		if !isDeclared && stored.Status == active {
			kept = append(kept, "the key "+stored.ID)
		}
	}
	return kept
}
