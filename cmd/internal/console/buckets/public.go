package buckets

import (
	"fmt"
	"io"
	"net/http"
	"slices"

	"catena/cmd/internal/console/web"
	"catena/cmd/internal/manage/anonymous"
	"catena/s3api/access"
	"catena/s3api/bucketsetting"
	"catena/s3api/policy"
	"catena/s3api/s3xml"
)

type level struct {
	Name         anonymous.Level
	Label, Means string
	// Question is a format for the bucket's name. With Action, it asks before the level is set.
	Question, Action string
	AllowsWrites     bool
}

var levels = []level{
	{Name: anonymous.None, Label: "Private", Means: "Nobody can use the bucket without a key or a share link."},
	{
		Name: anonymous.Read, Label: "Public links", Means: "Anybody can download an object by its name, but cannot list the bucket.",
		Question: "Let anybody download from %s?", Action: "Publish bucket",
	},
	{
		Name: anonymous.Download, Label: "Public listing", Means: "Anybody can list and download all objects.",
		Question: "Let anybody list and download all of %s?", Action: "Publish with listing",
	},
	{
		Name: anonymous.Upload, Label: "Public upload", Means: "Anybody can upload, overwrite and delete objects, but cannot read them.",
		Question: "Let anybody upload to and delete from %s?", Action: "Let anybody write", AllowsWrites: true,
	},
	{
		Name: anonymous.Public, Label: "Fully public", Means: "Anybody can list, download, upload, overwrite and delete objects.",
		Question: "Let anybody read, change and delete all of %s?", Action: "Let anybody read and write", AllowsWrites: true,
	},
}

func describeLevel(name anonymous.Level) level {
	return levels[max(slices.IndexFunc(levels, func(l level) bool { return l.Name == name }), 0)]
}

// publicAccess has the settings that together decide what clients without a key may do.
type publicAccess struct {
	anonymous.Exposure
	Policy setting[[]byte]
	Levels []level
	Block  setting[*s3xml.PublicAccessBlock]
	Blocks s3xml.PublicAccessBlock
	// HasACLs is set if ACLs can publish the bucket or single objects. ACLErr is set if that is unknown.
	HasACLs bool
	ACLErr  error
	// IsReported is set if S3 calls the bucket public. That covers its ACL, and a policy that the user may not read.
	IsReported bool
	URL        string
}

// badge is a state of a bucket, with its colour and a sentence that explains it.
type badge struct{ Label, Tone, Means string }

// Openings returns a badge for each way in which clients without a key can use the bucket. All pages take theirs from here.
func (p publicAccess) Openings() (all []badge) {
	add := func(applies bool, o badge) {
		if applies {
			all = append(all, o)
		}
	}
	parsed, err := policy.Parse(string(p.Policy.Value), policy.BucketPolicy)
	isOpenToAll := err == nil && parsed.IsPublic() // the block has no effect on a policy that admits only certain networks
	applies := p.Policy.Err == nil && !(isOpenToAll && p.Blocks.RestrictPublicBuckets)
	whole, tone := p.Whole(), "warn"
	if whole.AllowsWrites {
		tone = "bad"
	}
	add(applies && p.Level != anonymous.None, badge{whole.Label, tone, whole.Means})
	add(applies && p.Level == anonymous.None && len(p.Folders) > 0,
		badge{"Partly public", "warn", "Anybody can download the files in " + web.Plural(int64(len(p.Folders)), "folder") + "."})
	add(applies && len(p.Others) > 0,
		badge{"Public by policy", "warn", "The bucket policy has " + web.Plural(int64(len(p.Others)), "statement") + " of its own for clients without a key."})
	add(applies && !isOpenToAll && p.IsReported && !p.Blocks.IgnorePublicACLs, badge{"Public by ACL", "warn", "Its ACL admits clients without a key."})
	add(!applies && p.IsReported && (p.HasACLs || p.ACLErr != nil || !p.Blocks.RestrictPublicBuckets),
		badge{"May be public", "warn", "Its policy or its ACL is public, and no block is known to override both."})
	return all
}

// Whole describes the level of the whole bucket.
func (p publicAccess) Whole() level { return describeLevel(p.Level) }

// Has reports whether the form shows a level as the current one. Private is a choice to make while anything may be public.
func (p publicAccess) Has(l anonymous.Level) bool {
	return l == p.Level && (l != anonymous.None || p.IsPrivate() && !p.HasACLs)
}

// IsBlocked reports whether a new public policy would be refused, or have no effect.
func (p publicAccess) IsBlocked() bool {
	return p.Blocks.BlockPublicPolicy || p.Blocks.RestrictPublicBuckets
}

var errBlocked = web.Errorf(http.StatusConflict, "The publishing block of this bucket forbids that, so nothing was changed. Turn it off first.")

func (b bucket) policy() setting[[]byte] { return read(b, bucketsetting.Policy, io.ReadAll) }

func (b bucket) block() setting[*s3xml.PublicAccessBlock] {
	return read(b, bucketsetting.AccessBlock, s3xml.DecodePublicAccessBlock)
}

func (b bucket) publicAccess() publicAccess {
	p := publicAccess{Policy: b.policy(), Block: b.block(), Levels: levels, URL: b.S3URL() + "/" + b.Name + "/"}
	p.Blocks = orZero(p.Block.Value)
	p.IsReported = read(b, policyStatus, decodeXML[s3xml.PolicyStatus]).Value.IsPublic
	if p.Policy.Err == nil {
		p.Exposure, p.Policy.Err = anonymous.Inspect(string(p.Policy.Value), b.Name)
	}
	if !p.Blocks.IgnorePublicACLs {
		ownership := read(b, bucketsetting.Ownership, s3xml.DecodeOwnershipControls)
		p.ACLErr = ownership.Err
		p.HasACLs = ownership.Err == nil && access.Ownership(ownership.Value) != access.BucketOwnerEnforced
	}
	return p
}

func setPublic(b bucket) error {
	wanted, err := anonymous.Parse(b.FormValue("level"))
	if err != nil {
		return invalid("Choose what people may do without a key.")
	}
	p, err := b.editablePublicAccess()
	switch {
	case err != nil:
		return err
	case wanted == anonymous.None:
		return makePrivate(b, p)
	case p.IsBlocked():
		return errBlocked
	case !b.Confirmed():
		return confirmLevel(b, describeLevel(wanted))
	}
	text, err := anonymous.Set(string(p.Policy.Value), b.Name, wanted)
	if err != nil {
		return err
	}
	if err := b.write(bucketsetting.Policy, nil, []byte(text)); err != nil {
		return err
	}
	if anonymous.Of(text, b.Name) == anonymous.Custom {
		return b.done("Saved, but other statements of the bucket policy are still public.")
	}
	return b.Done(b.returnURL(), "Saved the public access.")
}

func confirmLevel(b bucket, l level) error {
	ask := web.Confirmation{
		Title: fmt.Sprintf(l.Question, b.Name), Text: l.Means + " They need no key. This covers existing objects and future ones.",
		Action: l.Action, Back: b.returnURL(), Safe: !l.AllowsWrites,
	}
	if l.AllowsWrites {
		ask.Phrase = b.Name
		ask.Effects = []string{"Strangers can destroy your files, store their own, and fill the disks."}
	}
	return b.Confirm(ask)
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
