package access

import (
	"strings"

	"catena/cmd/internal/console/web"
	"catena/cmd/internal/manage/iamclient"
	"catena/s3api/iam"
	"catena/s3api/policy"
)

// permits predicts what the user may do to one entity, so that a page offers only that. IAM still decides each call.
type permits struct {
	r    *web.Request
	kind iamclient.Kind
	// target is nil if a form has yet to name the entity.
	target *iam.Entity
}

// permitsOn returns the permits for a user, group or role of the user's account.
func permitsOn(r *web.Request, id iamclient.Identity) permits {
	return permits{r: r, kind: id.Kind, target: findEntity(r, iam.Kind(id.Kind.String()), id.Name)}
}

// findEntity returns nil if the entity does not exist or cannot be read.
func findEntity(r *web.Request, kind iam.Kind, name string) *iam.Entity {
	snapshot, err := r.Identities()
	if err != nil {
		return nil
	}
	return snapshot.ByName(kind, r.User.Identity.Principal.Account, name)
}

func ownPermits(r *web.Request) permits { return permits{r: r, target: r.User.Identity.Entity} }

// Do reports whether the user may perform an action of IAM, in whose name {Kind} stands for the entity's kind.
func (p permits) Do(action string) bool { return p.doWith(action, nil) }

func (p permits) doWith(action string, params policy.Keys) bool {
	action = "iam:" + strings.Replace(action, "{Kind}", string(p.kind), 1)
	if p.target == nil {
		return p.r.CouldAllow(action)
	}
	return p.r.AllowsIAMOn(action, p.target, params)
}

// DoWithPolicy is like Do for an action that names a managed policy.
func (p permits) DoWithPolicy(action, arn string) bool {
	return p.doWith(action, policy.Keys{"iam:PolicyARN": {arn}})
}

// InGroup returns the permits for a group, or for any group if the name is empty.
func (p permits) InGroup(name string) permits {
	return permitsOn(p.r, iamclient.Identity{Kind: iamclient.Group, Name: name})
}

// Create reports whether the form for a new identity can succeed.
func (p permits) Create() bool {
	return p.Do("Create{Kind}") && (p.kind != iamclient.User || p.Do("CreateAccessKey"))
}

// WriteInline reports whether the user may add inline policies. The console first reads one, so that it replaces none unseen.
func (p permits) WriteInline() bool { return p.Do("Put{Kind}Policy") && p.Do("Get{Kind}Policy") }
