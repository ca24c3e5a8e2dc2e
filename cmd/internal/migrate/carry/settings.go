package carry

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"catena/s3api/s3err"
	"catena/s3api/s3xml"
)

// setting describes a subresource of a bucket.
type setting struct {
	name, query string
	// root is a part of the name of the document's root element. It is empty for a policy.
	root string
	// notSet is the error code for a bucket without the setting.
	notSet string
	// convert is nil for a policy, and for a setting that Catena does not have.
	convert converter
	// needs has the settings without which this one could allow or delete more than at the source.
	needs []*setting
}

// A converter returns the document to store here, in a form that can be compared, or nil if it sets nothing. It passes each omitted part
// to omit. After an error, nothing is stored.
type converter func(doc *element, omit func(reason string)) ([]byte, error)

var (
	versioning = &setting{name: "versioning", query: "versioning", root: "Versioning", convert: convertVersioning}
	objectLock = &setting{
		name: "object lock", query: "object-lock", root: "ObjectLock", notSet: "ObjectLockConfigurationNotFoundError",
		convert: recode(s3xml.DecodeObjectLockConfiguration),
	}
	encryption = &setting{
		name: "default encryption", query: "encryption", root: "Encryption", notSet: "ServerSideEncryptionConfigurationNotFoundError",
		convert: convertEncryption,
	}
	lifecycleRules = &setting{
		name: "lifecycle rules", query: "lifecycle", root: "Lifecycle", notSet: "NoSuchLifecycleConfiguration",
		convert: convertLifecycle, needs: []*setting{versioning, objectLock},
	}
	accessBlock = &setting{
		name: "public access block", query: "publicAccessBlock", root: "PublicAccessBlock", notSet: "NoSuchPublicAccessBlockConfiguration",
		convert: recode(s3xml.DecodePublicAccessBlock),
	}
	ownership = &setting{
		name: "object ownership", query: "ownershipControls", root: "Ownership", notSet: "OwnershipControlsNotFoundError",
		convert: recode(s3xml.DecodeOwnershipControls),
	}
	bucketPolicy = &setting{name: "policy", query: "policy", notSet: "NoSuchBucketPolicy", needs: []*setting{accessBlock}}
	acl          = &setting{name: "ACL", query: "acl", root: "AccessControlPolicy", convert: convertACL, needs: []*setting{accessBlock, bucketPolicy}}
)

// carried has the settings that Catena has, each after those that it needs.
var carried = []*setting{
	versioning, objectLock, encryption, lifecycleRules,
	{name: "CORS rules", query: "cors", root: "CORS", notSet: "NoSuchCORSConfiguration", convert: recode(decodeCORS)},
	{name: "tags", query: "tagging", root: "Tagging", notSet: "NoSuchTagSet", convert: convertTags},
	accessBlock, ownership, bucketPolicy, acl,
}

// lacking has the settings that Catena does not have.
var lacking = []*setting{
	{name: "notifications", query: "notification", root: "Notification"},
	{name: "replication", query: "replication", root: "Replication", notSet: "ReplicationConfigurationNotFoundError"},
	{name: "website", query: "website", root: "Website", notSet: "NoSuchWebsiteConfiguration"},
	{name: "access logging", query: "logging", root: "Logging"},
	{name: "transfer acceleration", query: "accelerate", root: "Accelerate"},
	{name: "requester pays", query: "requestPayment", root: "RequestPayment"},
	{name: "inventory", query: "inventory", root: "Inventory"},
	{name: "analytics", query: "analytics", root: "Analytics"},
	{name: "request metrics", query: "metrics", root: "Metrics"},
	{name: "intelligent tiering", query: "intelligent-tiering", root: "Tiering"},
}

// recode returns a converter that takes a document whole or not at all.
func recode[T interface{ AppendXML([]byte) []byte }](decode func(io.Reader) (T, error)) converter {
	return func(doc *element, _ func(string)) ([]byte, error) {
		if len(doc.values()) == 0 {
			return nil, nil
		}
		x, err := decode(doc.encode())
		if err != nil {
			return nil, err
		}
		return x.AppendXML(nil), nil
	}
}

// reasonOf returns the text of an error of a converter.
func reasonOf(err error) string {
	if e, ok := errors.AsType[*s3err.Error](err); ok {
		return e.Message
	}
	return err.Error()
}

func decodeCORS(r io.Reader) (s3xml.CORS, error) {
	rules, err := s3xml.DecodeCORS(r)
	return s3xml.CORS(rules), err
}

// omitAll reports those of the removed elements that had an effect.
func omitAll(removed []*element, omit func(string), format string) {
	for _, e := range removed {
		if e.hasEffect() {
			omit(fmt.Sprintf(format, fmt.Sprintf("%.64s (%.200s)", e.name(), strings.Join(e.values(), " "))))
		}
	}
}

func convertVersioning(doc *element, omit func(string)) ([]byte, error) {
	omitAll(doc.remove(func(e *element) bool { return e.name() != "Status" }), omit, "Catena has no %s; the status applies to all keys")
	doc.XMLName.Local = "VersioningConfiguration"
	x, err := s3xml.DecodeVersioningConfiguration(doc.encode())
	if err != nil || x.Status == "" {
		return nil, err
	}
	return x.AppendXML(nil), nil
}

func convertTags(doc *element, omit func(string)) ([]byte, error) {
	isReserved := func(tag *element) bool { return strings.HasPrefix(tag.find("Key").Text, "aws:") }
	omitAll(doc.find("TagSet").remove(isReserved), omit, "only Amazon can set the %s")
	tags, err := s3xml.DecodeTagging(doc.encode())
	if err != nil || len(tags) == 0 {
		return nil, err
	}
	slices.SortFunc(tags, func(a, b s3xml.Tag) int { return strings.Compare(a.Key, b.Key) })
	return s3xml.Tagging(tags).AppendXML(nil), nil
}

// convertACL returns only the grants to groups. The owner has other ids on the two sides.
func convertACL(doc *element, omit func(string)) ([]byte, error) {
	var out s3xml.AccessControlPolicy
	for _, g := range doc.find("AccessControlList").Children {
		to, permission := g.find("Grantee"), g.find("Permission").Text
		switch uri := to.find("URI").Text; {
		case strings.HasSuffix(uri, "/global/AllUsers"), strings.HasSuffix(uri, "/global/AuthenticatedUsers"):
			out.Grants = append(out.Grants, s3xml.Grant{Permission: permission, URI: uri})
		case uri != "" || to.find("ID").Text != doc.find("Owner", "ID").Text:
			omit(fmt.Sprintf("it grants %.20s to %.200q, who is unknown here", permission, strings.Join(to.values(), " ")))
		}
	}
	if out.Grants == nil {
		return nil, nil
	}
	return out.AppendXML(nil), nil
}
