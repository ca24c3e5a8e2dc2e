package buckets

import (
	"io"
	"slices"

	"catena/cmd/internal/console/web"
	"catena/cmd/internal/manage/anonymous"
	"catena/s3api/access"
	"catena/s3api/bucketsetting"
	"catena/s3api/s3xml"
)

type level struct {
	Name         anonymous.Level
	Label, Means string
}

var levels = []level{
	{anonymous.None, "Private", "The bucket policy opens nothing to the public."},
	{anonymous.Read, "Public links", "Anybody can download an object by its name, but cannot list the bucket."},
	{anonymous.Download, "Public listing", "Anybody can list and download all objects."},
	{anonymous.Upload, "Public upload", "Anybody can upload, overwrite and delete objects, but cannot read them."},
	{anonymous.Public, "Fully public", "Anybody can list, download, upload, overwrite and delete objects."},
}

func describeLevel(name anonymous.Level) level {
	if i := slices.IndexFunc(levels, func(l level) bool { return l.Name == name }); i >= 0 {
		return levels[i]
	}
	return level{name, "Public by policy", "The bucket policy has public statements of its own. Only the policy editor changes those."}
}

// publicAccess has the settings that together decide what clients without a key may do.
type publicAccess struct {
	Policy setting[[]byte]
	Level  level
	Levels []level
	Block  setting[*s3xml.PublicAccessBlock]
	Blocks s3xml.PublicAccessBlock
	// HasACLs is set if ACLs can publish the bucket or single objects.
	HasACLs bool
	URL     string
}

func (b bucket) policy() setting[[]byte] { return read(b, bucketsetting.Policy, io.ReadAll) }

func (b bucket) block() setting[*s3xml.PublicAccessBlock] {
	return read(b, bucketsetting.AccessBlock, s3xml.DecodePublicAccessBlock)
}

// isPublic reports whether the bucket has a public policy or ACL, unless a block overrides both.
func (b bucket) isPublic() bool {
	if !read(b, policyStatus, decodeXML[s3xml.PolicyStatus]).Value.IsPublic {
		return false
	}
	block := orZero(b.block().Value)
	return !block.RestrictPublicBuckets || !block.IgnorePublicACLs
}

func (b bucket) publicAccess() publicAccess {
	p := publicAccess{Policy: b.policy(), Block: b.block(), Levels: levels, URL: b.S3URL() + "/" + b.Name + "/"}
	p.Level, p.Blocks = describeLevel(anonymous.Of(string(p.Policy.Value), b.Name)), orZero(p.Block.Value)
	ownership := read(b, bucketsetting.Ownership, s3xml.DecodeOwnershipControls)
	p.HasACLs = ownership.Err == nil && access.Ownership(ownership.Value) != access.BucketOwnerEnforced && !p.Blocks.IgnorePublicACLs
	return p
}

func setPublic(b bucket) error {
	wanted, err := anonymous.Parse(b.FormValue("level"))
	if err != nil {
		return invalid("Choose what people may do without a key.")
	}
	old := b.policy()
	if old.Err != nil {
		return old.Err
	}
	text, err := anonymous.Set(string(old.Value), b.Name, wanted)
	if err != nil {
		return err
	}
	if wanted != anonymous.None && !b.Confirmed() {
		return b.Confirm(web.Confirmation{
			Title: "Publish " + b.Name + "?", Text: describeLevel(wanted).Means + " They need no key. This covers existing objects and future ones.",
			Action: "Publish bucket", Back: b.settingsURL(),
		})
	}
	if err := b.write(bucketsetting.Policy, nil, []byte(text)); err != nil {
		return err
	}
	if anonymous.Of(text, b.Name) == anonymous.Custom {
		return b.done("Saved, but other statements of the bucket policy are still public.")
	}
	return b.done("Saved the public access.")
}

func setBlock(b bucket) error {
	has := func(flag string) bool { return slices.Contains(b.PostForm["block"], flag) }
	block := s3xml.PublicAccessBlock{
		BlockPublicPolicy: has("new-policies"), RestrictPublicBuckets: has("policies"), BlockPublicACLs: has("new-acls"), IgnorePublicACLs: has("acls"),
	}
	var document []byte
	if block != (s3xml.PublicAccessBlock{}) {
		document = block.AppendXML(nil)
	}
	if err := b.write(bucketsetting.AccessBlock, nil, document); err != nil {
		return err
	}
	return b.done("Saved the public access block.")
}
