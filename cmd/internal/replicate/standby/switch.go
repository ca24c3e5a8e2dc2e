package standby

import (
	"context"
	"errors"
	"slices"
	"time"

	"catena/chain"
	"catena/cmd/internal/copying/imports"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/replicate/health"
	"catena/cmd/internal/replicate/rule"
	"catena/s3api/iam"
)

// This file prepares a site for a switch, in which the source and its standby exchange their roles. The site needs the other's
// address, and admin credentials that the other does not know.
//
// A source sends its admin credentials to its standby as a limited key, because applications may use them. It must replace them
// before it becomes a standby itself, or an intruder at the other site could operate it.

const (
	otherRecord record[adminapi.OtherSite] = "other"
	// withheldRecord exists once the site sends no admin credentials any more.
	withheldRecord record[struct{}] = "withheld"
)

// copiedKeyPolicy limits admin credentials that two sites know. Changes of identities would let them make an operator of a cluster.
// The API of queues only consumes events: even CreateQueue changes nothing.
const copiedKeyPolicy = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":["s3:*","sqs:*","sts:*","iam:Get*","iam:List*"],"Resource":"*"}]}`

// requireSwitchLevel returns an error until the cluster has been upgraded to the feature level that allows switches.
func (s *Service) requireSwitchLevel() error {
	if s.cfg.Feature != nil && s.cfg.Feature() < chain.FeatureSwitch {
		return refuse("this needs feature level %d: update all nodes of this site, and run `catena upgrade`", chain.FeatureSwitch)
	}
	return nil
}

// describeSwitch adds the fields for a switch to a status that has the others.
func (s *Service) describeSwitch(ctx context.Context, site *adminapi.Site) error {
	sentKeys, err := s.sentAdminKeys(ctx)
	if err != nil {
		return err
	}
	site.CanSwitch, site.AdminIsCopied = s.requireSwitchLevel() == nil, slices.Contains(sentKeys, site.Identity.AdminKey)
	out, err := outboundRecord.read(ctx, s.records)
	switch {
	case err != nil:
		return err
	case out != nil:
		site.Other = &adminapi.OtherSite{ID: out.Standby}
	case site.Standby != nil:
		site.Other = &adminapi.OtherSite{ID: site.Standby.Source}
	default:
		return nil
	}
	if site.IsStandby() {
		if site.NewOperators, err = s.newOperators(ctx); err != nil {
			return err
		}
	}
	site.Health = health.Sanitize(s.health.get(ctx))
	stored, err := otherRecord.readIntact(ctx, s.records)
	if stored != nil && stored.ID == site.Other.ID {
		site.Other = stored
	}
	if out != nil {
		site.Other.Endpoint, site.Other.CA, site.Other.Bandwidth = out.Endpoint, out.CA, out.Bandwidth
	}
	return err
}

// Remember stores the addresses of the other site.
func (s *Service) Remember(ctx context.Context, other adminapi.OtherSite) error {
	if err := s.requireSwitchLevel(); err != nil {
		return err
	}
	if other.Endpoint != "" {
		if err := checkEndpoint(ctx, &other); err != nil {
			return refuse("this site cannot reach the S3 API of the other one at %s: %v", other.Endpoint, err)
		}
	}
	return otherRecord.write(ctx, s.records, &other)
}

// checkEndpoint finds a wrong address or CA before a switch begins. This site has no key there yet, so a refusal of its key counts as success.
func checkEndpoint(ctx context.Context, other *adminapi.OtherSite) error {
	endpoint, bucket, err := rule.ParseURL(other.Endpoint)
	if err != nil || bucket != "" {
		return errors.New("want a URL such as https://host:9000")
	}
	client, closeAll, err := connect(&outbound{Endpoint: endpoint, CA: other.CA, AccessKey: "catena-switch-probe"}, "none")
	if err != nil {
		return err
	}
	defer closeAll()
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	if _, err = client.Probe(ctx); imports.CodeOf(err) == "InvalidAccessKeyId" {
		return nil
	}
	return err
}

// sentAdminKeys returns the access keys of all admin credentials that this site has sent to a standby.
func (s *Service) sentAdminKeys(ctx context.Context) ([]string, error) {
	keys, err := sentAdminKeysRecord.read(ctx, s.records)
	if keys == nil {
		return nil, err
	}
	return *keys, nil
}

// WithholdAdmin stops the sending of admin credentials for good. Clients may use a pair that was sent, so that first becomes an
// ordinary key, which goes on working when the operator replaces the admin credentials.
func (s *Service) WithholdAdmin(ctx context.Context) error {
	if err := s.requireSwitchLevel(); err != nil {
		return err
	}
	sentKeys, err := s.sentAdminKeys(ctx)
	if err != nil {
		return err
	}
	if admin := s.cfg.Admin(); slices.Contains(sentKeys, admin.ID) {
		err := s.cfg.Directory.Update(ctx, nil, func(tx *iam.Tx) error {
			root := tx.ByID(iam.AccountID(s.cfg.FirstAccount)).Clone()
			if root.KeyIndex(admin.ID) < 0 {
				root.Keys = append(root.Keys, iam.AccessKey{ID: admin.ID, Created: root.Created, Active: true, Generation: tx.Generation(root.ID)})
			}
			tx.SetSecret(root, &root.Keys[root.KeyIndex(admin.ID)], admin.Secret)
			limitKeys(root, sentKeys)
			return tx.Put(root)
		})
		if err != nil {
			return err
		}
	}
	return withheldRecord.write(ctx, s.records, &struct{}{})
}

// limitKeys adds copiedKeyPolicy to some keys of an entity. No request can remove an inherited policy.
func limitKeys(e *iam.Entity, accessKeys []string) {
	for i := range e.Keys {
		if k := &e.Keys[i]; slices.Contains(accessKeys, k.ID) && !slices.Contains(k.Inherited, copiedKeyPolicy) {
			k.Inherited = append(slices.Clip(k.Inherited), copiedKeyPolicy)
		}
	}
}

// adminToSend returns the admin credentials, or zero if the standby does not get them.
func (s *Service) adminToSend(ctx context.Context, out *outbound) (iam.Key, error) {
	admin := s.cfg.Admin() // read first: the record is written before new credentials, so those are never sent
	withheld, err := withheldRecord.read(ctx, s.records)
	if err != nil || withheld != nil || out.WithholdsFirstAccount {
		return iam.Key{}, err
	}
	return admin, nil
}

// checkFinal returns an error if the request demands a finished handover, and the last report does not show one. A source withdraws
// that report before it accepts writes again, and can do so only until the promotion has begun. So a check after that beginning
// stays true.
func (s *Service) checkFinal(ctx context.Context, q adminapi.PromoteRequest) error {
	if !q.IfFinal {
		return nil
	}
	in, err := inboundRecord.read(ctx, s.records)
	if err != nil || !in.isReadOnly() {
		return err
	}
	last, err := s.reports.at(ctx, in, time.Time{})
	if err == nil && !last.IsFinal {
		return refuse("the source has not handed over all its writes, or has taken the handover back")
	}
	return err
}
