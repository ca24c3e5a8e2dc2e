package web

import (
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"catena/s3api/access"
	"catena/s3api/iam"
	"catena/s3api/policy"
	"catena/s3api/s3err"
)

// The functions in this file predict the gateway's decisions, so that a page offers what will work. They write no audit entry.

// readingAction matches the actions of S3 and IAM that change nothing.
var readingAction = regexp.MustCompile(`(?i)^\w+:(Get|List|Simulate)`)

// checkSite returns an error if the site is read-only, and the action would change it.
func (r *Request) checkSite(action string) error {
	err := r.site().CheckWrite()
	if err == nil || readingAction.MatchString(action) {
		return nil
	}
	return Errorf(http.StatusConflict, "%s", s3err.From(err).Message)
}

func (r *Request) site() iam.Site { return r.console.cfg.Directory.Site() }

// DecideS3 returns the decision on an S3 request that the user would send through the console. It ignores s.Identity.
func (r *Request) DecideS3(s access.Simulation) (policy.Decision, error) {
	if r.checkSite(s.Action) != nil {
		return policy.Decision{Effect: policy.ExplicitDeny, Reason: "this site is read-only"}, nil
	}
	keys := policy.Keys{"aws:useragent": {userAgent}}
	for _, key := range []string{"aws:sourceip", "aws:securetransport"} {
		keys[key] = r.Conditions().Values(key)
	}
	maps.Copy(keys, s.Keys)
	s.Identity, s.Keys = r.User.Identity, keys
	return r.console.cfg.Authorizer.Simulate(r.Context(), s)
}

// Require returns an error unless the user may perform an action of S3 on a bucket.
func (r *Request) Require(action, bucket string) error {
	if err := r.checkSite(action); err != nil {
		return err
	}
	d, err := r.DecideS3(access.Simulation{Action: action, Bucket: bucket})
	switch {
	case err != nil:
		return Errorf(http.StatusServiceUnavailable, "The settings of the bucket cannot be read right now.")
	case d.Effect != policy.Allow:
		return Errorf(http.StatusForbidden, "This needs the permission %s.", action)
	}
	return nil
}

// Allows reports whether Require succeeds.
func (r *Request) Allows(action, bucket string) bool { return r.Require(action, bucket) == nil }

// AllowsIAM reports whether the user may perform an action of IAM that has no resource, such as iam:ListUsers.
func (r *Request) AllowsIAM(action string) bool { return r.AllowsIAMOn(action, nil, nil) }

// AllowsIAMOn is like AllowsIAM for an entity of the user's account. params has the condition keys of the call, and may be nil.
func (r *Request) AllowsIAMOn(action string, target *iam.Entity, params policy.Keys) bool {
	id := r.User.Identity
	set := id.PolicySet()
	req := policy.Request{Principal: id.Principal, Action: action, Resource: "*", ResourceAccount: id.Principal.Account}
	keys := policy.Keys{"aws:useragent": {userAgent}, "aws:resourceaccount": {req.ResourceAccount}}
	if target != nil {
		req.Resource = target.ARN()
		for name, value := range target.Tags {
			keys["aws:ResourceTag/"+name] = []string{value}
			keys["iam:ResourceTag/"+name] = []string{value}
		}
	}
	req.Context = policy.Contexts{keys, params, r.Conditions(), id}
	return r.checkSite(action) == nil && policy.Evaluate(&req, &set).Effect == policy.Allow
}

// CouldAllow reports whether the user might perform an action on something that a form has yet to name.
func (r *Request) CouldAllow(action string) bool {
	set := r.User.Identity.PolicySet()
	return r.checkSite(action) == nil && set.CouldAllow(r.User.Identity.Principal, action)
}

// Identities returns the gateway's copy of all accounts. A page must authorize whatever it shows of them.
func (r *Request) Identities() (*iam.Snapshot, error) {
	return r.console.cfg.Directory.Current(r.Context())
}

// NamedFolders returns the buckets and folders that the user's own policies spell out, sorted. Each ends with a slash.
func (r *Request) NamedFolders() (paths []string) {
	id := r.User.Identity
	for _, p := range slices.Concat(id.Policies, id.SessionPolicies, id.KeyPolicies) {
		paths = append(paths, p.Policy.Folders(id)...)
	}
	slices.Sort(paths)
	return slices.Compact(paths)
}

// foldersIn returns the prefixes of the NamedFolders that lie below a prefix of a bucket.
func (r *Request) foldersIn(bucket, prefix string) (folders []string) {
	for _, path := range r.NamedFolders() {
		name, folder, _ := strings.Cut(path, "/")
		if name == bucket && folder != prefix && strings.HasPrefix(folder, prefix) {
			folders = append(folders, folder)
		}
	}
	return folders
}
