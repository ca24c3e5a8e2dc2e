package check

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/cli"
	"catena/cmd/internal/manage/adminapi"
)

func FsckCommand(env cli.Env) *cobra.Command {
	f := &fsckFlags{env: env}
	c := &cobra.Command{
		Use: "fsck", Short: "Check that the index, the chunks and all replicas agree",
		Long: "Check the whole cluster while it serves: the index against the chunks in both directions, the replicas against each other,\n" +
			"and the counts of references, objects and bytes. It reads every copy and shard and checks parity, unless you give --quick.\n" +
			"While clients use a node, it works there about a quarter of the time, unless you give --full-speed.\n" +
			"It changes nothing itself, but as after any read, stores may repair the damaged copies that it finds.\n\n" +
			"The exit code is 1 if it finds something, or if it could not check a chain or a store. docs/reference/recovery.md explains\n" +
			"the findings. --json prints the last response to POST /v1/fsck." + cli.AdminHelp,
		Args: cli.NoArgs, RunE: f.run,
	}
	f.flags = cli.AddAdminFlags(c, env)
	c.Flags().BoolVar(&f.asJSON, "json", false, "print JSON")
	c.Flags().BoolVar(&f.quick, "quick", false, "compare the recorded checksums, but do not read the bytes of objects")
	c.Flags().BoolVar(&f.fullSpeed, "full-speed", false, "do not slow down for clients")
	return c
}

type fsckFlags struct {
	env                      cli.Env
	flags                    *cli.AdminFlags
	asJSON, quick, fullSpeed bool
}

func (f *fsckFlags) run(c *cobra.Command, _ []string) error {
	r, err := f.follow(c.Context())
	if err != nil {
		return err
	}
	if !f.asJSON {
		printFsck(f.env.Stdout, &r)
	} else if err := cli.PrintJSON(f.env.Stdout, r); err != nil {
		return err
	}
	switch {
	case len(r.Counts) > 0:
		return errors.New("fsck found inconsistencies: run `catena scrub --wait` and check again (stores may have repaired damaged copies already); " +
			"data that only awaits removal needs nothing; docs/reference/recovery.md explains the findings that stay")
	case len(r.Unchecked) > 0:
		return errors.New("fsck could not check everything: all stores must be up and run this release; see `catena status`")
	}
	return nil
}

// follow begins a check and shows its progress until it is done.
func (f *fsckFlags) follow(ctx context.Context) (r adminapi.Fsck, err error) {
	p := cli.NewProgress(f.env)
	defer p.Clear()
	for {
		err = f.flags.Call(ctx, func(ctx context.Context, cl adminapi.Client) (err error) {
			r, err = adminapi.OpFsck.Call(ctx, cl, adminapi.FsckRequest{Job: r.Job, Quick: f.quick, FullSpeed: f.fullSpeed})
			return err
		})
		if err != nil || r.Done {
			return r, err
		}
		p.Show(fmt.Sprintf("%s: %d rows, %d objects, %d chunks (%s)", r.Phase, r.Rows, r.Usage.Objects, r.Chunks, phrase.FormatSize(r.ChunkBytes)))
	}
}

func printFsck(w io.Writer, r *adminapi.Fsck) {
	line := func(format string, args ...any) { fmt.Fprintln(w, phrase.Printable(fmt.Sprintf(format, args...), "")) }
	listed := map[string]int64{}
	for _, f := range r.Findings {
		listed[f.Kind]++
		line("%s: %s: %s", f.Kind, placeOfFinding(&f), f.Detail)
	}
	for _, what := range r.Unchecked {
		line("not checked: %s", what)
	}
	u := r.Usage
	line("objects:  %d (%d bytes), %d noncurrent versions (%d bytes), %d delete markers", u.Objects, u.Bytes, u.Versions, u.VersionBytes, u.Markers)
	line("rows:     %d", r.Rows)
	line("chunks:   %d (%d bytes), of which %d recent ones have no row", r.Chunks, r.ChunkBytes, r.Unreferenced)
	for _, kind := range slices.Sorted(maps.Keys(r.Counts)) {
		line("findings: %d %s (%d listed)", r.Counts[kind], kind, listed[kind])
	}
	if len(r.Counts)+len(r.Unchecked) == 0 {
		line("findings: none")
	}
}

func placeOfFinding(f *adminapi.FsckFinding) string {
	var parts []string
	if f.Bucket != "" {
		parts = append(parts, "bucket "+f.Bucket)
	}
	if f.Key != "" {
		parts = append(parts, fmt.Sprintf("key %q", f.Key))
	}
	if f.Chain != 0 {
		parts = append(parts, fmt.Sprintf("chain %d", f.Chain))
	}
	for _, s := range f.Stores {
		parts = append(parts, fmt.Sprintf("store %.8s", s))
	}
	return strings.Join(parts, ", ")
}
