package waiting

import (
	"fmt"
	"maps"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/events/rules"
	"catena/cmd/internal/events/target"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/replicate/rule"
	"catena/s3api/route"
	"catena/s3api/s3xml"
)

// Target has either a replication or a target of events, with its secrets. Its JSON is stored, and sent between sites.
type Target struct {
	Replication *adminapi.AddReplication `json:"replication,omitempty"`
	IsPaused    bool                     `json:"paused,omitempty"`
	// HoldCause is set if the replication is to be held once it is enabled. It is a value for rule.HoldReason.Cause.
	HoldCause string         `json:"hold,omitempty"`
	Events    *target.Target `json:"events,omitempty"`
	// Buckets has the bucket of a replication, or those with rules for the events.
	Buckets map[string]Bucket `json:"buckets,omitempty"`
}

// Bucket is a bucket that sends to a target.
type Bucket struct {
	// Created tells it from a later one of its name, which the target was never meant for. It is in milliseconds.
	Created int64  `json:"created"`
	Rules   []Rule `json:"rules,omitempty"`
}

// Rule is an s3xml.NotificationRule with fixed names in JSON.
type Rule struct {
	Type   s3xml.NotificationType `json:"type,omitempty"`
	ID     string                 `json:"id,omitempty"`
	ARN    string                 `json:"arn"`
	Events []string               `json:"events"`
	Prefix string                 `json:"prefix,omitempty"`
	Suffix string                 `json:"suffix,omitempty"`
}

// Name identifies the target at all sites. It is empty for a malformed one, which must not be stored.
func (t *Target) Name() string {
	for name := range t.Buckets {
		if route.ValidBucketName(name) != nil {
			return ""
		}
	}
	switch r := t.Replication; {
	case r != nil && t.Events == nil && len(t.Buckets) == 1 && t.Buckets[r.Bucket].Created != 0:
		if endpoint, bucket, err := rule.ParseURL(r.To); err == nil && bucket != "" && r.To == endpoint+"/"+bucket {
			return phrase.Printable(fmt.Sprintf("%s@%.500s", r.Bucket, r.To), "")
		}
	case r == nil && t.Events != nil:
		return phrase.Printable(fmt.Sprintf("%.100s", t.Events.ID()), "")
	}
	return ""
}

// Existing is what a site already has of its own under the name of a waiting target.
type Existing struct {
	// HadReplication is set if its operator had added this replication before the site became a standby.
	HadReplication bool
	// Events is its target of events, or nil. IsFixed is set if that comes from its environment.
	Events  *target.Target
	IsFixed bool
}

// KeepsOwn reports whether enabling adds only the rules, and leaves the site's own target of events as it is.
func (t *Target) KeepsOwn(here Existing) bool {
	return here.Events != nil && (here.IsFixed || len(fileOptions(t.Events)) > 0 || here.Events.Equal(*t.Events))
}

const localCaution = "its address means this machine or its link, and so another service than at the other site"

// Describe returns what the operator sees of a target that has a name.
func (t *Target) Describe(here Existing) adminapi.WaitingTarget {
	out := adminapi.WaitingTarget{Name: t.Name(), Buckets: slices.Sorted(maps.Keys(t.Buckets))}
	if t.Events != nil {
		out.Address, out.Caution, out.Problem = t.describeEvents(here)
	} else {
		out.Address, out.Caution, out.Problem = t.describeReplication(here)
	}
	if t.HoldCause != "" {
		out.Held = rule.HoldReason{Cause: t.HoldCause}.String()
	}
	out.Address, out.Problem = phrase.Printable(out.Address, ""), phrase.Printable(out.Problem, "")
	return out
}

func (t *Target) describeReplication(here Existing) (address, caution, problem string) {
	switch r := t.Replication; {
	case r.SecretKey == "": // adding it would take a secret that this site has stored
		problem = "its secret key is missing"
	case isLocal(r.To) && !here.HadReplication:
		caution = localCaution
	case t.IsPaused:
		caution = "it was paused"
	}
	return t.Replication.To, caution, problem
}

func (t *Target) describeEvents(here Existing) (address, caution, problem string) {
	events, err := t.Events.Normalize()
	if err != nil {
		return "", "", err.Error()
	}
	switch files := fileOptions(&events); {
	case events.ID() != t.Events.ID() || !t.hasOwnRules():
		return "", "", "its description is malformed"
	case t.KeepsOwn(here):
		return here.Events.Address(), "", ""
	case len(files) > 0: // an intruder could have this server present its own keys to any address
		problem = "it reads files of this machine (" + strings.Join(files, ", ") + "), which only you may name. Add it with `catena events add`, and then enable its rules"
	case here.Events != nil:
		caution = "it would replace this site's own target of that name, which has other settings"
	case slices.ContainsFunc(strings.Split(events.Address(), ","), isLocal):
		caution = localCaution
	}
	return events.Address(), caution, problem
}

// hasOwnRules reports whether all rules name this target, so that enabling it sends nothing to another one.
func (t *Target) hasOwnRules() bool {
	for _, b := range t.Buckets {
		for _, r := range b.Rules {
			if _, ok := rules.Resolve(r.ARN, []target.Target{*t.Events}); !ok {
				return false
			}
		}
	}
	return true
}

func fileOptions(t *target.Target) (names []string) {
	for _, o := range target.Options(t.Kind) {
		if o.Type == target.File && t.Options[o.Name] != "" {
			names = append(names, o.Name)
		}
	}
	return names
}

// isLocal reports whether a URL or HOST:PORT is known to mean something else on each machine. It cannot tell what a name resolves to.
func isLocal(address string) bool {
	if !strings.Contains(address, "://") {
		address = "//" + address
	}
	u, err := url.Parse(address)
	if err != nil {
		return true
	}
	host := strings.ToLower(strings.TrimSuffix(u.Hostname(), "."))
	ip, err := netip.ParseAddr(host)
	if err != nil {
		return host == "localhost" || strings.HasSuffix(host, ".localhost")
	}
	return !ip.Unmap().IsGlobalUnicast()
}
