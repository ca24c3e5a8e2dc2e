package carry

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"time"

	"catena/cmd/internal/mc/sealed"
	"catena/cmd/internal/migrate/carry/identities"
	"catena/cmd/internal/migrate/progress"
	"catena/cmd/internal/users"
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
	secret string // of the source
}

// Identities carries MinIO's users, groups, policies and service accounts, and lists those settings of the server that cannot move.
// finished is when the last finished bucket of this source was opened, or zero. While the export is unchanged, Apply sends one request.
func (c *Carrier) Identities(ctx context.Context, mode Mode, finished time.Time) (Result, error) {
	select {
	case c.turn <- struct{}{}:
		defer func() { <-c.turn }()
	case <-ctx.Done():
		return Result{}, context.Cause(ctx)
	}
	from, err := c.identify(ctx)
	theirs, sourceErr := c.cfg.Source.Client.GetCreds()
	ours, targetErr := c.cfg.Target.Client.GetCreds()
	if err := errors.Join(err, sourceErr, targetErr); err != nil {
		return Result{}, err
	}
	r := &serverRun{Carrier: c, secret: theirs.SecretAccessKey}
	switch from {
	case otherS3:
		r.note("The source is not MinIO, so its users, keys and quotas cannot be read. Create them here: see docs/provisioning.md.")
	case catena:
		err = r.listUsers(ctx)
	case minIO:
		err = r.carry(ctx, mode, identities.Config{
			Admin: c.cfg.Admin, Source: c.cfg.Source.Client.EndpointURL().Host, Finished: finished, Now: time.Now(), DryRun: mode != Apply,
			Roots: []string{theirs.AccessKeyID, ours.AccessKeyID}, Refusals: c.iamRefusals,
		}, theirs.AccessKeyID == ours.AccessKeyID && theirs.SecretAccessKey == ours.SecretAccessKey)
	}
	return Result{Changes: r.Changes, Leftovers: slices.Clone(r.Leftovers), Notes: slices.Clone(r.Notes)}, err
}

func (r *serverRun) leave(kind, name, reason string) {
	r.Leftovers = append(r.Leftovers, progress.Leftover{Kind: kind, Name: name, Reason: reason})
}

// read passes the response of an admin route to use. If the source refuses the request, it adds a leftover instead.
func (r *serverRun) read(ctx context.Context, route, name string, use func(body []byte) error) error {
	res, err := r.cfg.Source.do(ctx, r.cfg.Source.get(adminPath+route))
	switch {
	case err == nil && res.isOK():
		err = use(res.body)
	case err == nil:
		r.leave("server setting", name, unreadable(res))
	}
	if err != nil {
		return fmt.Errorf("read the source's %s: %w", name, err)
	}
	return nil
}

func (r *serverRun) carry(ctx context.Context, mode Mode, cfg identities.Config, hasSameRoot bool) error {
	var export *identities.Export
	err := r.read(ctx, "export-iam", "users, groups, policies and service accounts", func(body []byte) (err error) {
		export, err = identities.ParseExport(body)
		return err
	})
	if export == nil {
		return err
	}
	if mode == Apply && r.applied != nil && reflect.DeepEqual(r.applied.export, *export) {
		r.Result = r.applied.result
		return nil
	}
	r.applied = nil
	features, err := r.listFeatures(ctx)
	if err != nil {
		return err
	}
	cfg.HasPlugin = slices.Contains(features, "policy_plugin") || slices.Contains(features, "policy_opa")
	r.advise(export, cfg.Roots[0], hasSameRoot)
	if slices.Contains(features, "root_access") {
		cfg.Roots = nil
	}
	changes, leftovers, err := identities.Import(ctx, cfg, export)
	if r.Changes, r.Leftovers = changes, append(r.Leftovers, leftovers...); err != nil {
		return fmt.Errorf("import the identities: %w", err)
	}
	if len(changes) == 0 && mode == Apply {
		r.applied = &appliedExport{*export, r.Result}
	}
	return nil
}

func (r *serverRun) advise(export *identities.Export, sourceKey string, hasSameRoot bool) {
	const advice = "Clients that use those of MinIO need Catena to start with the same MINIO_ROOT_USER and MINIO_ROOT_PASSWORD."
	if export.HasKey(sourceKey) {
		r.note("The root keys cannot be compared, because the source's key is not its root's. " + advice)
	} else if !hasSameRoot {
		r.note("The root keys differ. " + advice)
	}
	r.note("An upload with the ACL public-read fails here unless the bucket's policy makes the object public. MinIO ignores that ACL.")
	if !export.IsEmpty() {
		r.note("MinIO's keys work here, except temporary ones. They need s3:ListAllMyBuckets to list buckets, s3:PutObjectTagging to upload with tags, " +
			"and s3:ListBucket to get 404 for a missing object: see docs/mc.md#differences-in-rights.")
	}
	r.noteProxies("A policy of a user or key", export.PolicyText())
}

// listFeatures adds a leftover for each tier and each feature of the server that cannot move, and returns the features.
func (r *serverRun) listFeatures(ctx context.Context) (features []string, err error) {
	err = r.read(ctx, "config", "configuration", func(body []byte) error {
		text, err := sealed.Open(r.secret, body)
		features = enabledFeatures(string(text))
		return err
	})
	if err != nil {
		return nil, err
	}
	for _, name := range features {
		r.leave("server setting", name, "it does not move; see docs/from-minio.md#what-does-not-move")
	}
	return features, r.read(ctx, "tier", "tiers", func(body []byte) error {
		var tiers []struct{ Name string }
		if json.Unmarshal(body, &tiers) != nil {
			return errors.New("invalid JSON") // the cause may quote a secret
		}
		for _, t := range tiers {
			r.leave("tier", t.Name, "Catena has no remote tiers; it stores their objects itself")
		}
		return nil
	})
}

// In MinIO's configuration, a disabled subsystem is a comment, and so is each variable of the environment.
var (
	featureLine     = regexp.MustCompile(`(?m)^((?:identity|policy|notify|audit|lambda)_[a-z]+)[ :]|^(?:api .*|# minio_api_)(root_access)=off`)
	featureVariable = regexp.MustCompile(`(?m)^# minio_((?:identity|policy|notify|audit|lambda)_[a-z]+)_(?:enable\w*=(?:on|true)|(?:url|config_url\w*|server_addr)=\S)`)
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

// listUsers names the users of another Catena.
func (r *serverRun) listUsers(ctx context.Context) error {
	r.note("Another Catena does not hand out secrets, so its keys, groups, roles and policies do not move. Create them here: see docs/provisioning.md.")
	return r.read(ctx, "list-users", "users", func(body []byte) error {
		var all map[string]struct{}
		text, err := sealed.Open(r.secret, body)
		if err == nil {
			err = json.Unmarshal(text, &all)
		}
		if err != nil {
			return err
		}
		missing, err := identities.MissingUsers(ctx, users.Connect(r.cfg.Admin, ""), slices.Sorted(maps.Keys(all)))
		for _, name := range missing {
			r.leave("user", name, "the source does not hand out its keys; create it here")
		}
		return err
	})
}
