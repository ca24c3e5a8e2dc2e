package query

import (
	"strings"

	"catena/s3api/iam"
	"catena/s3api/iam/webid"
)

const maxClientIDs = 100

// providerName returns an issuer's URL without the scheme.
func providerName(issuer string) string {
	if _, name, ok := strings.Cut(issuer, "://"); ok {
		return name
	}
	return issuer
}

// issuer trusts only the first account to name hosts in the servers' network.
func (r *request) issuer(provider *iam.Entity) webid.Issuer {
	return webid.Issuer{Account: provider.Account, URL: provider.URL, Trusted: r.snapshot.IsFirstAccount(provider.Account)}
}

// newProvider resolves to the provider that the action creates.
func newProvider(r *request) error {
	r.target = iam.NewEntity(iam.KindProvider, r.account(), "", providerName(r.params.Get("Url")), r.now())
	return nil
}

func createProvider(r *request) error {
	e := r.target
	e.URL, e.ClientIDs, e.Thumbprints = r.params.Get("Url"), r.params.list("ClientIDList"), r.params.list("ThumbprintList")
	if err := r.issuer(e).Validate(); err != nil {
		return iam.Errorf(iam.InvalidInput, "Invalid provider: %v.", err)
	}
	if err := r.create(); err != nil {
		return err
	}
	r.out = text("OpenIDConnectProviderArn", e.ARN()) + r.describeTags()
	return nil
}

func getProvider(r *request) error {
	e := r.target
	// Amazon omits "https://", and Terraform expects that.
	r.out = text("Url", strings.TrimPrefix(e.URL, "https://")) + text("CreateDate", e.Created) + r.describeTags() +
		list("ClientIDList", e.ClientIDs, textMember) + list("ThumbprintList", e.Thumbprints, textMember)
	return nil
}

func listProviders(r *request) error {
	var members []fragment
	for _, e := range r.snapshot.List(iam.KindProvider, r.account(), "") {
		members = append(members, member(text("Arn", e.ARN())))
	}
	r.out = element("OpenIDConnectProviderList", members...)
	return nil
}

func addClientID(r *request) error {
	if r.target.ClientIDs = with(r.target.ClientIDs, r.params.Get("ClientID")); len(r.target.ClientIDs) > maxClientIDs {
		return overQuota("ClientIdsPerOpenIdConnectProvider", maxClientIDs)
	}
	return r.save()
}

func removeClientID(r *request) error {
	r.target.ClientIDs = without(r.target.ClientIDs, r.params.Get("ClientID"))
	return r.save()
}

func updateThumbprints(r *request) error {
	r.target.Thumbprints = r.params.list("ThumbprintList")
	return r.save()
}
