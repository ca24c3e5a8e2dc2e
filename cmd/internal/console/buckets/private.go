package buckets

import (
	"fmt"

	"catena/cmd/internal/console/web"
	"catena/cmd/internal/manage/anonymous"
	"catena/s3api/bucketsetting"
)

// makePrivate ends all access without a key. It overrides public ACLs instead of rewriting them, because each version can have one.
func makePrivate(b bucket, p publicAccess) error {
	if (!p.IsPrivate() || p.HasACLs) && !b.Confirmed() {
		return b.Confirm(web.Confirmation{
			Title: "Make " + b.Name + " private?", Action: "Make private", Back: b.returnURL(), Safe: len(p.Others) == 0,
			Text: "Permanent links stop working, and a website shows no more files. Share links work until they expire. No file is deleted. This removes:",
			Lost: p.openings(),
		})
	}
	if !p.IsPrivate() {
		text, err := anonymous.MakePrivate(string(p.Policy.Value), b.Name)
		if err != nil {
			return err
		}
		if err := b.write(bucketsetting.Policy, nil, []byte(text)); err != nil {
			return err
		}
	}
	if err := ignoreACLs(b, p); err != nil {
		return web.Errorf(web.Status(err), "The bucket policy is private now, but ACLs may still make files public. %s", web.Message(err))
	}
	return b.Done(b.returnURL(), "The bucket is private.")
}

func ignoreACLs(b bucket, p publicAccess) error {
	switch {
	case !p.HasACLs:
		return p.ACLErr
	case p.Block.Err != nil: // a write would drop the other parts of the block
		return p.Block.Err
	}
	p.Blocks.IgnorePublicACLs = true
	return b.write(bucketsetting.AccessBlock, nil, p.Blocks.AppendXML(nil))
}

// openings describes each thing that makes the bucket public.
func (p publicAccess) openings() (all []string) {
	if p.Level != anonymous.None {
		all = append(all, fmt.Sprintf("The level “%s” of the whole bucket", p.Whole().Label))
	}
	for _, folder := range p.Folders {
		all = append(all, "Public access to "+web.Visible(folder))
	}
	for _, statement := range p.Others {
		all = append(all, "This statement of the bucket policy: "+statement)
	}
	if p.HasACLs {
		all = append(all, "The effect of all public ACLs of the bucket and its files, which the publishing block will override")
	}
	return all
}
