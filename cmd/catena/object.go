package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"catena/chain"
	"catena/cmd/internal/admin"
)

func objectCommand(env environment) *cobra.Command {
	f := &objectFlags{env: env}
	c := &cobra.Command{
		Use: "object BUCKET KEY", Short: "Show where the copies of an object are, and when they were verified",
		Long: "Show the stores and hosts that have the row of an object and each of its chunks. A copy is present, damaged, missing, or\n" +
			"unknown if its store did not answer. VERIFIED is the start of the store's last complete scrub, if the copy existed then.\n" +
			"A coded chunk has a line for each shard, with its number and the code. Only `catena fsck` checks that the parity matches.\n\n" +
			"--verify reads all copies from the disks now, and damaged ones are then repaired. Rows, and bodies of up to 512 bytes, are\n" +
			"verified only by a scrub. The exit code is 1 unless all shards, and all copies that the factor requires, are present." + adminHelp,
		RunE: f.run,
	}
	f.flags = addAdminFlags(c, env)
	c.Flags().StringVar(&f.request.VersionID, "version-id", "", "the `id` of a version; the default is the current one")
	c.Flags().BoolVar(&f.request.Verify, "verify", false, "read and verify all copies now")
	c.Flags().BoolVar(&f.asJSON, "json", false, "print JSON")
	return c
}

type objectFlags struct {
	env     environment
	flags   *adminFlags
	request admin.ObjectRequest
	asJSON  bool
}

func (f *objectFlags) run(c *cobra.Command, args []string) error {
	if len(args) != 2 {
		return usage(errors.New("want a bucket and a key"))
	}
	f.request.Bucket, f.request.Key = args[0], args[1]
	if err := f.request.Validate(); err != nil {
		return usage(err)
	}
	obj, err := f.fetch(c.Context())
	switch {
	case err != nil:
	case f.asJSON:
		err = printJSON(f.env.stdout, obj)
	default:
		err = printObject(f.env.stdout, &obj, f.directories(c.Context()))
	}
	if err == nil && slices.ContainsFunc(obj.Pieces, lacksCopies) {
		return errors.New("object: some copies are damaged, missing or could not be checked: see `catena status`")
	}
	return err
}

// fetch returns all pages in one.
func (f *objectFlags) fetch(ctx context.Context) (all admin.Object, err error) {
	for in := f.request; ; in.Offset = all.Next {
		var page admin.Object
		err = f.flags.call(ctx, func(ctx context.Context, cl admin.Client) (err error) {
			page, err = cl.Object(ctx, in)
			return err
		})
		if err == nil && in.Offset > 0 && page.Revision != all.Revision {
			err = errors.New("object: it was replaced meanwhile: try again")
		}
		page.Pieces = append(all.Pieces, page.Pieces...)
		if all = page; err != nil || all.Next == 0 {
			return all, err
		}
	}
}

// directories returns the directories of the stores by id, as far as they are known.
func (f *objectFlags) directories(ctx context.Context) map[string]string {
	dirs := map[string]string{}
	_ = f.flags.call(ctx, func(ctx context.Context, cl admin.Client) error { // the ids identify the stores without them
		st, err := cl.Status(ctx)
		for _, s := range st.Stores {
			dirs[s.ID] = s.Path
		}
		return err
	})
	return dirs
}

func lacksCopies(p admin.Piece) bool {
	return len(p.Copies) < max(p.Factor, 1) || slices.ContainsFunc(p.Copies, func(c admin.PieceCopy) bool { return c.State != admin.CopyPresent })
}

func printObject(to io.Writer, obj *admin.Object, dirs map[string]string) error {
	note := ""
	w := tabwriter.NewWriter(to, 0, 0, 2, ' ', 0)
	fmt.Fprintf(w, "version %s, %d bytes\nPIECE\tCHAIN\tSTORE\tHOST\tDIRECTORY\tVERIFIED\tSTATE\n", printable(obj.VersionID, ""), obj.Size)
	for _, p := range obj.Pieces {
		name := p.Kind
		if p.Size > 0 {
			name += fmt.Sprintf(" %d-%d", p.Offset, p.Offset+p.Size-1)
		}
		for _, c := range p.Copies {
			verified := "-"
			if !c.Verified.IsZero() {
				verified = c.Verified.Format(time.RFC3339)
			} else if c.State == admin.CopyPresent {
				verified = "new"
				note = "new: no complete scrub has begun since this copy was written or repaired; --verify reads bodies and chunks now\n"
			}
			state := strings.TrimSuffix(c.State+": "+c.Error, ": ")
			label, on := name, p.Chain
			if c.Shard != nil {
				label, on = name+", "+shardName(p.Code, *c.Shard), on+chain.ChainID(*c.Shard)
			}
			fmt.Fprintln(w, printable(fmt.Sprintf("%s\t%d\t%.8s\t%s\t%s\t%s\t%s", label, on, c.Store, c.Host, cmp.Or(dirs[c.Store], "-"), verified, state), "\t"))
		}
		for range p.Factor - len(p.Copies) {
			fmt.Fprintf(w, "%s\t%d\t-\t-\t-\t-\tmissing: the chain lacks a member; `catena status` names the absent stores\n", name, p.Chain)
		}
	}
	fmt.Fprint(w, note)
	return w.Flush()
}

func shardName(code chain.Code, number int) string {
	if number < int(code.K) {
		return fmt.Sprintf("%s shard %d (data)", code, number)
	}
	return fmt.Sprintf("%s shard %d (parity)", code, number)
}

// printDamagedObjects prints the section of `catena status` about objects without an intact copy.
func printDamagedObjects(b *strings.Builder, damaged []admin.DamagedObject) {
	if list := damagedKeysText(damaged, false); list != "" {
		b.WriteString("DAMAGED OBJECTS: no store in use has an intact copy of some of their data, so reads fail with ObjectDamaged\n" + list)
		if slices.ContainsFunc(damaged, func(o admin.DamagedObject) bool { return o.Unchecked }) {
			b.WriteString("  some of these keys cannot be checked now, and may already be replaced or deleted: first end any outage, then ask a gateway again\n")
		}
		b.WriteString("  they heal when a store with an intact copy returns; `catena object BUCKET KEY --version-id ID` shows the copies\n" +
			"  to use a replaced disk again, start once with its directory and --replaced-store DIR; if the log names a missing segment, put it back\n" +
			"  otherwise upload them again, or delete them; they leave this list after --release-grace at the latest\n" +
			"  in a bucket with versioning, both keep the damaged version: also delete it by its id\n")
	}
	b.WriteString(resolvedText(damaged))
	if len(damaged) == admin.MaxDamagedObjects {
		b.WriteString("there may be more damaged objects\n")
	}
}

// resolvedText lists the keys whose damaged data only awaits its repair or removal. Stores cannot tell which.
func resolvedText(damaged []admin.DamagedObject) string {
	list := damagedKeysText(damaged, true)
	if list == "" {
		return ""
	}
	return "readable again, or already replaced or deleted: these keys need nothing more\n" +
		"  their damaged copies count until they are repaired, or until --release-grace has passed\n" + list
}

func damagedKeysText(damaged []admin.DamagedObject, resolved bool) string {
	var b strings.Builder
	for _, o := range damaged {
		if o.Resolved != resolved {
			continue
		}
		fmt.Fprintf(&b, "  %s %q\n", cmp.Or(o.Bucket, "bucket with id "+o.BucketID), o.Key)
		if slices.Equal(o.VersionIDs, []string{"null"}) { // it would double the list for a bucket without versions
			continue
		}
		for _, id := range o.VersionIDs {
			fmt.Fprintf(&b, "    version %s\n", printable(id, ""))
		}
	}
	return b.String()
}
