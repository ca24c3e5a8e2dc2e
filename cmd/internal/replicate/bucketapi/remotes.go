package bucketapi

import (
	"cmp"
	"context"
	"slices"

	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/minio/mc"
	"catena/cmd/internal/replicate"
	"catena/cmd/internal/replicate/rule"
	"catena/s3api/s3xml"
)

// targets returns those of a bucket, or only the one with an ARN.
func (a API) targets(ctx context.Context, bucket, arn string) ([]rule.Replication, error) {
	b, err := a.Backend.Bucket(ctx, bucket)
	if err != nil {
		return nil, err
	}
	all, err := a.Service.Targets(ctx, b)
	if err != nil || arn == "" {
		return all, err
	}
	i, err := resolve(all, arn)
	if err != nil {
		return nil, err
	}
	return all[i : i+1], nil
}

// Remotes implements mc.Remotes.
func (a API) Remotes(ctx context.Context, bucket, arn string) (remotes []mc.Remote, _ error) {
	targets, err := a.targets(ctx, bucket, arn)
	if err != nil {
		return nil, err
	}
	reports, err := a.Service.Reports(ctx, bucket)
	if err != nil {
		return nil, err
	}
	for _, report := range reports {
		if i := slices.IndexFunc(targets, func(t rule.Replication) bool { return t.ID == report.ID }); i >= 0 {
			t := &targets[i]
			remotes = append(remotes, mc.Remote{
				ARN: arnInRules(t), Endpoint: t.Target.Endpoint, Bucket: t.Target.Bucket, Region: t.Target.Region, AccessKey: t.Target.AccessKey,
				Created: t.Created, Status: report,
			})
		}
	}
	return remotes, nil
}

// arnInRules returns the ARN by which the rules name a target. mc compares it with theirs.
func arnInRules(t *rule.Replication) string {
	s, ok := rulesFromClient(t)
	if !ok || s.doc.Role == t.ARN() || slices.ContainsFunc(s.doc.Rules, func(r s3xml.ReplicationRule) bool { return r.Destination == t.ARN() }) {
		return t.ARN()
	}
	return s.doc.Rules[0].Destination
}

// Register implements mc.Remotes.
func (a API) Register(ctx context.Context, in adminapi.AddReplication, arn string) (string, error) {
	wanted := replicate.Requested(in)
	if err := wanted.Normalize(); err != nil {
		return "", invalid("%v.", err)
	}
	targets, err := a.targets(ctx, in.Bucket, arn)
	if err != nil {
		return "", err
	}
	i := slices.IndexFunc(targets, func(t rule.Replication) bool { return t.Target.URL() == wanted.Target.URL() })
	switch {
	case i >= 0:
		old := &targets[i]
		wanted.Rules, wanted.ClientDocument = old.Rules, old.ClientDocument
		wanted.Target.CA, wanted.Target.Region = old.Target.CA, cmp.Or(wanted.Target.Region, old.Target.Region)
		if arn == "" { // a further rule does not repeat the limit
			wanted.Bandwidth = cmp.Or(wanted.Bandwidth, old.Bandwidth)
		}
	case arn != "":
		return "", invalid("The address of a target cannot change. Remove the target, and add the new one.")
	}
	out, err := a.Service.Put(ctx, wanted, in.SecretKey, replicate.PutOptions{})
	if err != nil {
		return "", explain(err)
	}
	if out.IsChanged { // mc cannot show the notes
		a.Logger.Info("mc has set the target of a replication", "bucket", in.Bucket, "target", wanted.Target.URL(), "notes", out.Notes)
	}
	return out.Replication.ARN(), nil
}

// Unregister implements mc.Remotes.
func (a API) Unregister(ctx context.Context, bucket, arn string) error {
	targets, err := a.targets(ctx, bucket, arn)
	if err != nil {
		return err
	}
	if len(targets[0].Rules) > 0 {
		return mc.ErrRemoteInUse
	}
	return explain(a.Service.RemoveUnlessStandby(ctx, bucket, targets[0].ID))
}

// Resync implements mc.Remotes.
func (a API) Resync(ctx context.Context, bucket, arn string) (arns []string, _ error) {
	targets, err := a.targets(ctx, bucket, arn)
	if err != nil {
		return nil, err
	}
	for _, t := range targets {
		if len(t.Rules.Enabled()) == 0 {
			continue
		}
		if _, err := a.Service.Resync(ctx, bucket, t.ID); err != nil {
			return nil, explain(err)
		}
		arns = append(arns, arnInRules(&t))
	}
	return arns, nil
}
