package buckets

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
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/cli"
	"catena/cmd/internal/manage/adminapi"
)

func ObjectCommand(env cli.Env) *cobra.Command {
	f := &objectFlags{env: env}
	c := &cobra.Command{
		Use: "object BUCKET KEY", Short: "Show where the copies of an object are, and when they were verified",
		Long: "Show the stores and hosts that have the row of an object and each of its chunks. A copy is present, damaged, missing, or\n" +
			"unknown if its store did not answer. VERIFIED is the start of the store's last complete scrub, if the copy existed then.\n" +
			"A coded chunk has a line for each shard, with its number and the code. Only `catena fsck` checks that the parity matches.\n\n" +
			"--verify reads all copies from the disks now, and damaged ones are then repaired. Rows, and bodies of up to 512 bytes, are\n" +
			"verified only by a scrub. The exit code is 1 unless all shards, and all copies that the factor requires, are present." + cli.AdminHelp,
		RunE: f.run,
	}
	f.flags = cli.AddAdminFlags(c, env)
	c.Flags().StringVar(&f.request.VersionID, "version-id", "", "the `id` of a version; the default is the current one")
	c.Flags().BoolVar(&f.request.Verify, "verify", false, "read and verify all copies now")
	c.Flags().BoolVar(&f.asJSON, "json", false, "print JSON")
	return c
}

type objectFlags struct {
	env     cli.Env
	flags   *cli.AdminFlags
	request adminapi.ObjectRequest
	asJSON  bool
}

func (f *objectFlags) run(c *cobra.Command, args []string) error {
	if len(args) != 2 {
		return cli.Usage(errors.New("want a bucket and a key"))
	}
	f.request.Bucket, f.request.Key = args[0], args[1]
	if err := f.request.Validate(); err != nil {
		return cli.Usage(err)
	}
	obj, err := f.fetch(c.Context())
	switch {
	case err != nil:
	case f.asJSON:
		err = cli.PrintJSON(f.env.Stdout, obj)
	default:
		err = printObject(f.env.Stdout, &obj, f.directories(c.Context()))
	}
	if err == nil && slices.ContainsFunc(obj.Pieces, lacksCopies) {
		return errors.New("object: some copies are damaged, missing or could not be checked: see `catena status`")
	}
	return err
}

// fetch returns all pages in one.
func (f *objectFlags) fetch(ctx context.Context) (all adminapi.Object, err error) {
	for in := f.request; ; in.Offset = all.Next {
		var page adminapi.Object
		err = f.flags.Call(ctx, func(ctx context.Context, cl adminapi.Client) (err error) {
			page, err = adminapi.OpObject.Call(ctx, cl, in)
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
	_ = f.flags.Call(ctx, func(ctx context.Context, cl adminapi.Client) error { // the ids identify the stores without them
		st, err := adminapi.OpStatus.Call(ctx, cl, nil)
		for _, s := range st.Stores {
			dirs[s.ID] = s.Path
		}
		return err
	})
	return dirs
}

func lacksCopies(p adminapi.Piece) bool {
	return len(p.Copies) < max(p.Factor, 1) || slices.ContainsFunc(p.Copies, func(c adminapi.PieceCopy) bool { return c.State != adminapi.CopyPresent })
}

func printObject(to io.Writer, obj *adminapi.Object, dirs map[string]string) error {
	note := ""
	w := tabwriter.NewWriter(to, 0, 0, 2, ' ', 0)
	fmt.Fprintf(w, "version %s, %d bytes\nPIECE\tCHAIN\tSTORE\tHOST\tDIRECTORY\tVERIFIED\tSTATE\n", phrase.Printable(obj.VersionID, ""), obj.Size)
	for _, p := range obj.Pieces {
		name := p.Kind
		if p.Size > 0 {
			name += fmt.Sprintf(" %d-%d", p.Offset, p.Offset+p.Size-1)
		}
		for _, c := range p.Copies {
			verified := "-"
			if !c.Verified.IsZero() {
				verified = c.Verified.Format(time.RFC3339)
			} else if c.State == adminapi.CopyPresent {
				verified = "new"
				note = "new: no complete scrub has begun since this copy was written or repaired; --verify reads bodies and chunks now\n"
			}
			state := strings.TrimSuffix(c.State+": "+c.Error, ": ")
			label, on := name, p.Chain
			if c.Shard != nil {
				label, on = name+", "+shardName(p.Code, *c.Shard), on+chain.ChainID(*c.Shard)
			}
			fmt.Fprintln(w, phrase.Printable(fmt.Sprintf("%s\t%d\t%.8s\t%s\t%s\t%s\t%s", label, on, c.Store, c.Host, cmp.Or(dirs[c.Store], "-"), verified, state), "\t"))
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
