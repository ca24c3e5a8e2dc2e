package bucketedit

import (
	"context"
	"fmt"

	"catena/cmd/internal/manage/anonymous"
	"catena/s3api/access"
)

// makePrivate reports each statement that it removes, so that a mistake can be undone.
func (x *edit) makePrivate(ctx context.Context) error {
	if !x.spec.Private {
		return nil
	}
	stored, err := x.loadAccess(ctx)
	if err != nil {
		return err
	}
	wanted := stored.Settings
	if x.isMissing {
		wanted.Ownership = x.Ownership
	}
	changes, err := endPublicAccess(x.spec.Name, &wanted)
	if err == nil && len(changes) > 0 && !x.DryRun {
		err = x.Authorizer.Edit(ctx, x.spec.Name, func(s *access.Settings) (err error) {
			changes, err = endPublicAccess(x.spec.Name, s)
			return err
		})
	}
	if err != nil {
		return err
	}
	x.Changes = append(x.Changes, changes...)
	return nil
}

// endPublicAccess overrides public ACLs instead of rewriting them, because each version can have one.
func endPublicAccess(bucket string, s *access.Settings) (changes []string, err error) {
	exposure, err := anonymous.Inspect(s.Policy, bucket)
	if err != nil {
		return nil, err
	}
	if exposure.Level != anonymous.None {
		changes = append(changes, "set public access to none")
	}
	for _, folder := range exposure.Folders {
		changes = append(changes, fmt.Sprintf("end public access to %q", folder))
	}
	for _, statement := range exposure.Others {
		changes = append(changes, "remove the statement "+statement)
	}
	if block := s.Blocks(); s.ACLsEnabled() && !block.IgnorePublicACLs {
		block.IgnorePublicACLs = true
		s.Block = &block
		changes = append(changes, "ignore public ACLs")
	}
	s.Policy, err = anonymous.MakePrivate(s.Policy, bucket)
	return changes, err
}

// warnOfOtherAccess warns if the bucket is more open than its level says.
func (x *edit) warnOfOtherAccess(s access.Settings) error {
	exposure, err := anonymous.Inspect(s.Policy, x.spec.Name)
	if err != nil {
		return err
	}
	// PublicLevel overlooks a statement that admits everybody in a network.
	hasOthers := len(exposure.Others) > 0 && !s.Blocks().RestrictPublicBuckets
	if !hasOthers && PublicLevel(x.spec.Name, s) != anonymous.Custom {
		return nil
	}
	warning := "other statements of its policy, or its ACL, still give public access"
	if len(exposure.Folders) > 0 {
		warning += fmt.Sprintf(", such as to %q", exposure.Folders[0])
	}
	if x.spec.Public == anonymous.None {
		warning += ". To end all of it, run `catena bucket unpublish " + x.spec.Name + " --all`"
	}
	x.Warnings = append(x.Warnings, warning)
	return nil
}
