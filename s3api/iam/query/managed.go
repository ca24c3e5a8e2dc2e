package query

import (
	"fmt"
	"math"
	"slices"

	"catena/s3api/iam"
	"catena/s3api/policy"
)

// MaxPolicyVersions is the number of versions that a managed policy can have.
const MaxPolicyVersions = 5

// MaxManagedSize exceeds Amazon's 6,144, because policies that were written for other stores can be larger.
const MaxManagedSize = 64 << 10

func versionID(number int) string { return fmt.Sprintf("v%d", number) }

func (r *request) describePolicy(e *iam.Entity) fragment {
	updated := e.Created
	if n := len(e.Versions); n > 0 {
		updated = e.Versions[n-1].Created
	}
	return text("DefaultVersionId", versionID(e.DefaultVersion)) + text("UpdateDate", updated) + text("IsAttachable", true) +
		text("AttachmentCount", r.snapshot.CountReferrers(e.ID, r.account())) + text("PermissionsBoundaryUsageCount", 0)
}

func (r *request) describeVersion(v iam.Version) fragment {
	return text("VersionId", versionID(v.Number)) + text("IsDefaultVersion", v.Number == r.target.DefaultVersion) + text("CreateDate", v.Created)
}

func (r *request) addVersion(asDefault bool) error {
	e := r.target
	document, err := r.params.document("PolicyDocument", policy.IdentityPolicy)
	switch {
	case err != nil:
		return err
	case len(e.Versions) >= MaxPolicyVersions:
		return overQuota("VersionsPerPolicy", MaxPolicyVersions)
	case documentSize(document) > MaxManagedSize:
		return overQuota("PolicySize", MaxManagedSize)
	}
	e.LastVersion++
	e.Versions = append(e.Versions, iam.Version{Number: e.LastVersion, Document: document, Created: r.now().UTC()})
	if asDefault {
		e.DefaultVersion = e.LastVersion
	}
	return nil
}

func createPolicy(r *request) error {
	if err := r.addVersion(true); err != nil {
		return err
	}
	return createEntity(r)
}

func createPolicyVersion(r *request) error {
	if err := r.addVersion(r.params.isTrue("SetAsDefault")); err != nil {
		return err
	}
	r.out = element("PolicyVersion", r.describeVersion(r.target.Versions[len(r.target.Versions)-1]))
	return r.save()
}

func (r *request) findVersion() (iam.Version, error) {
	id := r.params.Get("VersionId")
	for _, v := range r.target.Versions {
		if versionID(v.Number) == id {
			return v, nil
		}
	}
	return iam.Version{}, notFound("policy version", id)
}

func getPolicyVersion(r *request) error {
	v, err := r.findVersion()
	if err != nil {
		return err
	}
	r.out = element("PolicyVersion", r.describeVersion(v), policyText("Document", v.Document))
	return nil
}

func deletePolicyVersion(r *request) error {
	v, err := r.findVersion()
	if err != nil {
		return err
	}
	if v.Number == r.target.DefaultVersion {
		return iam.Errorf(iam.DeleteConflict, "Cannot delete the default version of a policy.")
	}
	r.target.Versions = slices.DeleteFunc(r.target.Versions, func(other iam.Version) bool { return other.Number == v.Number })
	return r.save()
}

func setDefaultPolicyVersion(r *request) error {
	v, err := r.findVersion()
	if err != nil {
		return err
	}
	r.target.DefaultVersion = v.Number
	return r.save()
}

func listPolicyVersions(r *request) error {
	newestFirst := func(v iam.Version) string { return fmt.Sprintf("%010d", math.MaxInt32-v.Number) }
	return writePage(r, "Versions", sortedBy(slices.Values(r.target.Versions), newestFirst), func(v iam.Version) fragment {
		return member(r.describeVersion(v))
	})
}

// listPolicies lists the account's policies before the built-in ones.
func listPolicies(r *request) error {
	accounts := []string{r.account(), iam.BuiltinAccount}
	switch r.params.Get("Scope") {
	case "Local":
		accounts = accounts[:1]
	case "AWS":
		accounts = accounts[1:]
	}
	policies := func(yield func(string, *iam.Entity) bool) {
		for _, account := range accounts {
			for marker, e := range r.snapshot.List(iam.KindPolicy, account, "") {
				if !yield(account+"/"+marker, e) {
					return
				}
			}
		}
	}
	return writePage(r, "Policies", r.filtered(policies), r.entityMember)
}

func listEntitiesForPolicy(r *request) error {
	members := map[iam.Kind][]fragment{}
	err := paginate(r, r.filtered(r.snapshot.Referrers(r.target.ID, r.account(), r.marker())), func(e *iam.Entity) int {
		m := member(nameAndID(e))
		members[e.Kind] = append(members[e.Kind], m)
		return len(m)
	})
	for _, kind := range []iam.Kind{iam.KindGroup, iam.KindRole, iam.KindUser} {
		r.out += element("Policy"+nouns[kind]+"s", members[kind]...)
	}
	return err
}
