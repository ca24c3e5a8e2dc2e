package standby

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"slices"
	"sync"
	"time"

	"catena/cmd/internal/manage/adminapi"
	"catena/s3api/iam"
	"catena/s3api/policy"
)

// This file protects a site from operators that an intruder at its source has added. An operator is here a key, role, person or group
// that may manage the cluster. Only those of the first account can. In a switch, the source and its standby exchange their parts. The
// old source's first account then follows the new source, which can therefore add operators to it.
//
// So a site that becomes a standby records a digest of each key and role that can operate it. A promotion lists those with a new
// digest, and a switch refuses them unless the operator trusts them.

// operatorsRecord has the digests of the keys and roles that could operate the site when it last became a standby. Without it, all are new.
const operatorsRecord record[[]string] = "operators"

// isHarmless reports whether a policy allows only the use of data and the reading of identities, as copiedKeyPolicy does. A right to
// change identities is never harmless, because it may lead to further rights.
func isHarmless(p *policy.Policy) bool {
	return p.AllowsOnly("s3:", "sqs:", "sts:", "iam:get", "iam:list")
}

// unrestrictedKeys returns the active keys of an entity that no policy of their own limits to harmless actions. A session has the
// limits of its key.
func unrestrictedKeys(snapshot *iam.Snapshot, e *iam.Entity) []iam.AccessKey {
	return slices.DeleteFunc(slices.Clone(e.Keys), func(k iam.AccessKey) bool {
		return !k.IsActive(snapshot.Generation(e.Account)) || slices.ContainsFunc(append(slices.Clip(k.Inherited), k.Policy), func(text string) bool {
			p, err := policy.Parse(text, policy.IdentityPolicy)
			return err == nil && isHarmless(p)
		})
	})
}

func digestOfAll(values ...any) string {
	text, _ := json.Marshal(values) // they were decoded from JSON
	return digestOf(text)
}

// digestOfRights covers an entity without its keys, and its groups and policies. e may be nil.
func digestOfRights(snapshot *iam.Snapshot, e *iam.Entity) string {
	if e == nil || e.Kind == iam.KindAccount {
		return ""
	}
	e = e.Clone()
	sources := snapshot.SourcesOf(e)
	e.Keys = nil
	if p := e.Person; p != nil { // the times change without any effect on who may do what
		p.Confirmed, p.Lapses, p.Used = time.Time{}, time.Time{}, nil
	}
	digest := digestOfAll(e.ID, e)
	for _, id := range sources {
		digest += digestOfRights(snapshot, snapshot.ByID(id))
	}
	return digest
}

// digestOfKey covers a key and the rights of its owner. The key's epoch stands in for its secret, since both change together.
func digestOfKey(snapshot *iam.Snapshot, e *iam.Entity, k iam.AccessKey) string {
	return digestOfAll(k.ID, k.Epoch, k.KeyOptions, digestOfRights(snapshot, e))
}

// digestOfCallers covers all that may assume a role: the providers, and unless isWebOnly also the keys and roles of all accounts.
func digestOfCallers(snapshot *iam.Snapshot, isWebOnly bool) string {
	var digests []string
	for _, p := range snapshot.Export() {
		switch e := snapshot.ByID(p.ID); {
		case isPairingUser(e), isWebOnly && e.Kind != iam.KindProvider:
		case e.Kind == iam.KindProvider, e.Kind == iam.KindRole:
			digests = append(digests, digestOfRights(snapshot, e))
		default:
			for _, k := range unrestrictedKeys(snapshot, e) {
				digests = append(digests, digestOfKey(snapshot, e, k))
			}
		}
	}
	return digestOfAll(digests)
}

// findOperators returns the keys and roles that may be able to operate the cluster, by a digest of all that decides about that.
// A role changes with all who might assume it.
func (s *Service) findOperators(ctx context.Context) (map[string]adminapi.NewOperator, error) {
	snapshot, err := s.cfg.Directory.Latest(ctx)
	if err != nil {
		return nil, err
	}
	first, found := iam.AccountID(s.cfg.FirstAccount), map[string]adminapi.NewOperator{}
	addKeys := func(e *iam.Entity) {
		for _, k := range unrestrictedKeys(snapshot, e) {
			found[digestOfKey(snapshot, e, k)] = adminapi.NewOperator{ID: k.ID, Owner: e.ARN()}
		}
	}
	hasPowers := func(e *iam.Entity) bool {
		return slices.ContainsFunc(snapshot.PoliciesOf(e), func(p policy.Named) bool { return !isHarmless(p.Policy) })
	}
	isPowerful := func(e *iam.Entity) bool {
		// If its ARN does not lead back to the entity, its rights are unknown, so it counts as an operator.
		id, err := snapshot.IdentityOf(e.ARN())
		return err != nil || id.Entity.ID != e.ID || hasPowers(e)
	}
	addKeys(snapshot.ByID(first))
	addRights := func(e *iam.Entity) {
		found[digestOfAll(digestOfRights(snapshot, e))] = adminapi.NewOperator{ID: e.ID, Owner: e.ARN()}
	}
	for _, user := range snapshot.List(iam.KindUser, first, "") {
		if isPairingUser(user) || !isPowerful(user) {
			continue
		}
		addKeys(user)
		if user.Person != nil && !user.Disabled { // a person signs in without a key
			addRights(user)
		}
	}
	for _, group := range snapshot.List(iam.KindGroup, first, "") {
		if len(group.ProviderGroups) > 0 && hasPowers(group) {
			addRights(group)
		}
	}
	providers := sync.OnceValue(func() string { return digestOfCallers(snapshot, true) })
	everyone := sync.OnceValue(func() string { return digestOfCallers(snapshot, false) })
	for _, role := range snapshot.List(iam.KindRole, first, "") {
		trust, callers := role.TrustPolicy().Policy, everyone
		isDisabled := role.Generation != snapshot.Generation(first) // see iam.Tx.DisableAccountKeys
		trustsNobody := trust.AllowsOnly()
		if isDisabled || trustsNobody || !isPowerful(role) {
			continue
		}
		if trust.AllowsOnly("sts:assumerolewithwebidentity", "sts:tagsession", "sts:setsourceidentity") {
			callers = providers
		}
		found[digestOfAll(digestOfRights(snapshot, role), callers())] = adminapi.NewOperator{ID: role.ID, Owner: role.ARN()}
	}
	return found, nil
}

// recordOperators records the current operators, before the site becomes a standby. A site that is one already keeps its record,
// since its source may have added operators by now.
func (s *Service) recordOperators(ctx context.Context) error {
	in, err := inboundRecord.read(ctx, s.records)
	if err != nil || in.isReadOnly() {
		return err
	}
	found, err := s.findOperators(ctx)
	if err != nil {
		return err
	}
	digests := slices.Sorted(maps.Keys(found))
	return operatorsRecord.write(ctx, s.records, new(digests[:min(len(digests), maxOperators)]))
}

// maxOperators keeps the record within its size. Further ones count as new.
const maxOperators = 10_000

// newOperators returns those that have arrived or changed since the site became a standby. There are none if the source cannot change
// this site's first account.
func (s *Service) newOperators(ctx context.Context) ([]adminapi.NewOperator, error) {
	in, err := inboundRecord.read(ctx, s.records)
	if err != nil || in == nil || in.FirstAccountFrom == "" {
		return nil, err
	}
	found, err := s.findOperators(ctx)
	if err != nil {
		return nil, err
	}
	known, err := operatorsRecord.readIntact(ctx, s.records)
	for _, digest := range *cmp.Or(known, new([]string)) {
		delete(found, digest)
	}
	return slices.SortedFunc(maps.Values(found), func(x, y adminapi.NewOperator) int { return cmp.Compare(x.ID, y.ID) }), err
}

// checkOperators keeps a switch from giving the site to operators whom the request does not trust. Other promotions only name them.
// IfFinal marks the promotion of a switch, which goes ahead only if the source has stopped and has sent all its writes.
func (s *Service) checkOperators(ctx context.Context, q adminapi.PromoteRequest) error {
	if !q.IfFinal {
		return nil
	}
	all, err := s.newOperators(ctx)
	return cmp.Or(err, adminapi.CheckOperators(all, q.Trust))
}
