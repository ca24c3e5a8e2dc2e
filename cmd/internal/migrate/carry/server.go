package carry

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"time"

	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/manage/iamclient"
	"catena/cmd/internal/manage/reconcile"
	"catena/cmd/internal/migrate/carry/identities"
	"catena/cmd/internal/minio/dialect"
	"catena/cmd/internal/minio/sealed"
)

// appliedExport is an export for which Apply has found nothing to do.
type appliedExport struct {
	export identities.Export
	result Result
}

// serverRun is one call of Identities.
type serverRun struct {
	*Carrier
	Result
	mode Mode
}

// Identities carries the users, groups, policies and keys of a MinIO, or all accounts of a Catena, and lists those settings of the server
// that cannot move. finished is when the last finished bucket of this source was opened, or zero. While MinIO's export is unchanged, Apply
// sends one request. It fails with a *RemovalError if the source may have lost identities.
func (c *Carrier) Identities(ctx context.Context, mode Mode, finished time.Time) (Result, error) {
	select {
	case c.turn <- struct{}{}:
		defer func() { <-c.turn }()
	case <-ctx.Done():
		return Result{}, context.Cause(ctx)
	}
	from, err := c.identify(ctx)
	if err != nil {
		return Result{}, err
	}
	c.trustsOperators.Store(true)
	r := &serverRun{Carrier: c, mode: mode}
	switch {
	case from == minIO:
		err = r.carry(ctx, finished)
	case c.movesAccounts():
		err = r.carryCatena(ctx, finished)
	case from == catena:
		err = r.listUnmoved(ctx)
	default:
		r.note("The source is neither MinIO nor Catena, so its users, keys and quotas cannot be read. Create them here: see docs/provisioning.md.")
		r.Unknown = append(r.Unknown, otherOwners)
	}
	if err == nil && mode == Apply {
		c.acceptsRemovals = false
	}
	return Result{
		Changes: r.Changes, Leftovers: slices.Clone(r.Leftovers), Notes: slices.Clone(r.Notes),
		Checked: slices.Clone(r.Checked), Unknown: slices.Clone(r.Unknown),
	}, err
}

// carryCatena carries the targets of events after the accounts that they name.
func (r *serverRun) carryCatena(ctx context.Context, finished time.Time) error {
	if err := r.carryAccounts(ctx, finished); err != nil {
		return err
	}
	targets, err := r.targetsOfCatena(ctx)
	if err != nil {
		return err
	}
	_, err = r.carryTargets(ctx, targets)
	return err
}

const otherOwners = "whether the source has buckets of other owners: only those that these keys own could be seen"

func (r *serverRun) addLeftover(kind, name, reason string) {
	r.Leftovers = append(r.Leftovers, adminapi.Leftover{Kind: kind, Name: name, Reason: reason})
}

// read passes the response of an admin route to use. If the source refuses the request, it adds a leftover instead.
func (r *serverRun) read(ctx context.Context, route, name string, use func(body []byte) error) error {
	res, err := r.sourceAPI.do(ctx, adminRequest(route, nil))
	switch {
	case err == nil && res.isOK():
		err = use(res.body)
	case err == nil:
		r.addLeftover("server setting", name, unreadable(res))
	}
	if err != nil {
		return fmt.Errorf("read the source's %s: %w", name, err)
	}
	return nil
}

func (r *serverRun) carry(ctx context.Context, finished time.Time) error {
	theirs, ours := r.cfg.Source.Keys(), r.cfg.Target.Keys()
	var export *identities.Export
	err := r.read(ctx, "export-iam", "users, groups, policies and service accounts", func(body []byte) (err error) {
		export, err = identities.ParseExport(body)
		return err
	})
	if export == nil {
		r.Unknown = append(r.Unknown, otherOwners)
		return err
	}
	if r.mode == Apply && r.applied != nil && reflect.DeepEqual(r.applied.export, *export) {
		r.Result = r.applied.result
		return nil
	}
	r.applied = nil
	features, providers, err := r.listFeatures(ctx)
	if err != nil {
		return err
	}
	if export.NeedsConfiguration(providers) { // its people would look as if the source had removed them
		r.addLeftover("server setting", "users, groups, policies and service accounts", "the source has people from LDAP or OpenID, who cannot move without its configuration")
		r.Unknown = append(r.Unknown, otherOwners)
		return nil
	}
	srv := identities.Server{
		HasPlugin: slices.Contains(features, "policy_plugin") || slices.Contains(features, "policy_opa"), Host: r.cfg.Source.URL.Host, Providers: providers,
	}
	r.advise(export, theirs.Access, theirs == ours)
	if !slices.Contains(features, "root_access") {
		srv.Roots = []string{theirs.Access, ours.Access}
	}
	r.Checked = append(r.Checked, "the users, keys and policies in the source's own export")
	follower := reconcile.Follower{
		Source: r.cfg.Source.URL.Host, InUseUntil: finished, HasKey: export.HasServiceAccount,
		CheckRemovals: r.checkRemovals, Rehearses: r.mode == Plan, Refusals: r.iamRefusals, Skipped: r.addLeftover,
	}
	err = follower.Follow(ctx, reconcile.Config{
		IAM: iamclient.Connect(r.cfg.Admin, ""), DryRun: r.mode != Apply, SameDocument: dialect.SameStatements,
		Changed: func(s reconcile.Step) { r.report(s, finished) }, Warn: func(text string) { r.note("%s", text) },
	}, export.State(srv))
	if _, ok := errors.AsType[*RemovalError](err); ok {
		return err
	}
	if err != nil {
		return fmt.Errorf("import the identities: %w", err)
	}
	export.ListExternal(srv, r.addLeftover)
	mayAwaitProvider := (providers.HasLDAP || providers.HasOpenID) && len(r.Leftovers) > 0
	if len(r.Changes) == 0 && r.mode == Apply && !mayAwaitProvider {
		r.applied = &appliedExport{*export, r.Result}
	}
	return nil
}

// report records a step, and announces one that the operator may not expect.
func (r *serverRun) report(s reconcile.Step, finished time.Time) {
	r.Changes = append(r.Changes, s.String())
	subject := strings.Join(append([]string{s.Kind + " " + s.Name}, s.Keys...), ", and its key ")
	switch {
	case s.Op == reconcile.Remove:
		r.announce("removed " + subject)
	case s.Revokes:
		r.announce("disabled " + subject)
	case s.Op == reconcile.Create && !finished.IsZero(): // the operator may have removed it here, which the export cannot tell
		r.announce("created " + subject)
	}
}

func (r *serverRun) advise(export *identities.Export, sourceKey string, hasSameRoot bool) {
	const advice = "Clients that use those of MinIO need Catena to start with the same MINIO_ROOT_USER and MINIO_ROOT_PASSWORD."
	if export.HasKey(sourceKey) {
		r.note("The admin credentials cannot be compared, because the source's key is not its root's. " + advice)
	} else if !hasSameRoot {
		r.note("The admin credentials differ. " + advice)
	}
	if !export.IsEmpty() {
		r.note("MinIO's keys work here, except temporary ones. They need s3:ListAllMyBuckets to list buckets, s3:PutObjectTagging to upload with tags, " +
			"and s3:ListBucket to get 404 for a missing object: see docs/reference/mc.md#differences-in-rights.")
		r.note("MinIO's users join the first account. Their policies for all buckets, such as readwrite, also cover its buckets that did not come from MinIO.")
	}
	r.noteProxies("A policy of a user or key", export.PolicyText())
}

// listFeatures adds a leftover for each tier and each feature of the server that cannot move, and returns the features.
// It carries the targets of events, which are in the same configuration.
func (r *serverRun) listFeatures(ctx context.Context) (features []string, providers identities.Providers, err error) {
	var targets []sourceTarget
	err = r.read(ctx, "config", "configuration", func(body []byte) error {
		text, err := sealed.Open(r.cfg.Source.Keys().Secret, body)
		features, providers, targets = enabledFeatures(string(text)), identities.ParseProviders(string(text)), targetsOfMinIO(string(text))
		return err
	})
	if err != nil {
		return nil, providers, err
	}
	if _, err := r.carryTargets(ctx, targets); err != nil {
		return nil, providers, err
	}
	for _, name := range features {
		if name == "identity_ldap" || name == "identity_openid" { // without the provider here, its people are leftovers
			r.note("The setting %s does not move. People can sign in here only if each server has the same MINIO_%s_ variables, or its own settings.", name, strings.ToUpper(name))
		} else {
			r.addLeftover("server setting", name, "it does not move; see docs/from-minio.md#what-does-not-move")
		}
	}
	return features, providers, r.read(ctx, "tier", "tiers", func(body []byte) error {
		var tiers []struct{ Name string }
		if json.Unmarshal(body, &tiers) != nil {
			return errors.New("invalid JSON") // the cause may quote a secret
		}
		for _, t := range tiers {
			r.addLeftover("tier", t.Name, "Catena has no remote tiers; it stores their objects itself")
		}
		return nil
	})
}

// In MinIO's configuration, a disabled subsystem is a comment, and so is each variable of the environment.
var (
	featureLine     = regexp.MustCompile(`(?m)^((?:identity|policy|audit|lambda)_[a-z]+)[ :]|^(?:api .*|# minio_api_)(root_access)=off`)
	featureVariable = regexp.MustCompile(`(?m)^# minio_((?:identity|policy|audit|lambda)_[a-z]+)_(?:enable\w*=(?:on|true)|(?:url|config_url\w*|server_addr)=\S)`)
)

// enabledFeatures returns only names, because the values include secrets.
func enabledFeatures(config string) (names []string) {
	for _, pattern := range []*regexp.Regexp{featureLine, featureVariable} {
		for _, match := range pattern.FindAllStringSubmatch(strings.ToLower(config), -1) {
			names = append(names, strings.Join(match[1:], ""))
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(names)))
}
