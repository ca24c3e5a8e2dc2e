package operate

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"catena/cmd/internal/admin/status"
	"catena/cmd/internal/cli"
	"catena/cmd/internal/manage/adminapi"
)

const quarantineHelp = "A store puts a copy of a chunk in quarantine when it is no longer used: the chunk was deleted while the store was away,\n" +
	"or the copy was damaged and has been replaced by a good one. When its chain has all its members, the server drops the\n" +
	"copy after --quarantine-grace, or at once if the store is full. You need not do anything. Drop copies only if you need\n" +
	"their space sooner. In a cluster of several nodes, these commands concern only the stores of the server that they talk to."

func QuarantineCommand(env cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use: "quarantine", Short: "List or drop copies that are no longer used", Long: quarantineHelp,
		Args: cli.NoSubcommand,
		RunE: func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	c.AddCommand(quarantineListCommand(env), quarantineDropCommand(env))
	return c
}

// addSelector adds the flags that select copies.
func addSelector(c *cobra.Command, s *adminapi.Selector) {
	c.Flags().StringVar(&s.Store, "store", "", "only copies on this `store`: its directory, or at least 8 digits of its id")
	c.Flags().Uint64Var((*uint64)(&s.Chain), "chain", 0, "only copies of this chain, by its `number`")
	c.Flags().StringVar(&s.Chunk, "chunk", "", "only copies of this `chunk`, by its name in the list")
}

// findStore returns the id of the store with the given directory or abbreviated id,
// and "" for "".
func findStore(ctx context.Context, cl adminapi.Client, name string) (string, error) {
	if name == "" {
		return "", nil
	}
	st, err := adminapi.OpStatus.Call(ctx, cl, nil)
	if err != nil {
		return "", err
	}
	path, _ := filepath.Abs(name) // without a working directory, only the name as given can match
	for _, s := range st.Stores {
		isLocal := s.Node == st.Node || !status.HasSeveralNodes(st)
		if len(name) >= 8 && strings.HasPrefix(s.ID, name) && !isLocal {
			return "", cli.Usage(fmt.Errorf("quarantine: store %.8s belongs to another node: run the command on host %s", s.ID, s.Host))
		}
		if isLocal && (s.Path == name || path != "" && s.Path == path) || len(name) >= 8 && strings.HasPrefix(s.ID, name) {
			return s.ID, nil
		}
	}
	return "", cli.Usage(fmt.Errorf("quarantine: no store %q; see `catena status`", name))
}

func quarantineListCommand(env cli.Env) *cobra.Command {
	var flags *cli.AdminFlags
	var in adminapi.QuarantineRequest
	var asJSON bool
	c := &cobra.Command{
		Use: "list", Short: "List the copies in quarantine: why, since when, and when they are dropped",
		Long: quarantineHelp + "\n\n--json prints the response to POST /v1/quarantine/list." + cli.AdminHelp, Args: cli.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if in.Max < 1 || in.Max > adminapi.MaxListed {
				return cli.Usage(fmt.Errorf("quarantine: --limit is %d, want 1 to %d", in.Max, adminapi.MaxListed))
			}
			return flags.Call(c.Context(), func(ctx context.Context, cl adminapi.Client) (err error) {
				if in.Store, err = findStore(ctx, cl, in.Store); err != nil {
					return err
				}
				q, err := adminapi.OpQuarantine.Call(ctx, cl, in)
				if err != nil {
					return err
				}
				if asJSON {
					return cli.PrintJSON(env.Stdout, q)
				}
				if err := printQuarantine(env.Stdout, q, in.Selector); err != nil {
					return err
				}
				return printLeftovers(ctx, env.Stdout, cl)
			})
		},
	}
	flags = cli.AddAdminFlags(c, env)
	addSelector(c, &in.Selector)
	c.Flags().IntVar(&in.Max, "limit", 100, "maximum number of copies to list")
	c.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return c
}

// printLeftovers prints the copies that are not in quarantine either, but take space as well.
func printLeftovers(ctx context.Context, w io.Writer, cl adminapi.Client) error {
	st, err := adminapi.OpStatus.Call(ctx, cl, nil)
	if err != nil {
		return err
	}
	for _, s := range st.Stores {
		status.PrintLeftover(w, s)
	}
	return nil
}

// noCopies returns the message for a selection without copies.
func noCopies(s adminapi.Selector) string {
	if s == (adminapi.Selector{}) {
		return "quarantine is empty"
	}
	return "no copy in quarantine matches the selection"
}

func printQuarantine(w io.Writer, q adminapi.Quarantine, s adminapi.Selector) error {
	if q.Copies == 0 {
		_, err := fmt.Fprintln(w, noCopies(s))
		return err
	}
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, "store\tchain\tchunk\tbytes\tsince\tdropped after\twhy")
	for _, c := range q.Listed {
		after := c.DropAfter.Format(time.RFC3339)
		if !c.ChainFull {
			after = "(chain lacks a member)"
		}
		fmt.Fprintf(t, "%.8s\t%d\t%s\t%d\t%s\t%s\t%s\n", c.Store, c.Chain, c.Chunk, c.Bytes, c.Since.Format(time.RFC3339), after, c.Why)
	}
	if err := t.Flush(); err != nil {
		return err
	}
	more := ""
	if n := q.Copies - len(q.Listed); n > 0 {
		more = fmt.Sprintf("; not listed: %d (--limit)", n)
	}
	_, err := fmt.Fprintf(w, "%s%s\n", status.CopiesOf(q.Copies, q.Bytes), more)
	return err
}

func quarantineDropCommand(env cli.Env) *cobra.Command {
	var flags *cli.AdminFlags
	var out *cli.Output
	var in adminapi.DropRequest
	c := &cobra.Command{
		Use: "drop (--all | --store STORE | --chain N | --chunk CHUNK)", Short: "Drop copies in quarantine now, to free their space",
		Long: quarantineHelp + "\n\nThe server keeps every copy that it knows an object needs. While a member of its chain or its tablet is down,\n" +
			"it cannot tell, and dropping the copy requires --i-accept-data-loss." + cli.AdminHelp,
		Args: cli.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if in.All != (in.Selector == adminapi.Selector{}) {
				return cli.Usage(errors.New("quarantine: give either --all, or a --store, --chain or --chunk"))
			}
			return flags.Call(c.Context(), func(ctx context.Context, cl adminapi.Client) (err error) {
				if in.Store, err = findStore(ctx, cl, in.Store); err != nil {
					return err
				}
				res, err := dropCopies(ctx, cl, in)
				if err != nil {
					return err
				}
				if err := out.Print(res, droppedText(in, res)); err != nil || out.AsJSON {
					return err
				}
				return printLeftovers(ctx, env.Stdout, cl)
			})
		},
	}
	flags, out = cli.AddAdminFlags(c, env), cli.AddOutput(c, env)
	addSelector(c, &in.Selector)
	c.Flags().BoolVar(&in.All, "all", false, "drop all copies in quarantine")
	c.Flags().BoolVar(&in.DryRun, "dry-run", false, "only print what would be dropped")
	c.Flags().BoolVar(&in.AcceptDataLoss, "i-accept-data-loss", false, "also drop copies that may be needed, because their chain lacks a member or their tablet is down")
	return c
}

// dropCopies repeats the request until no copy is left, because one request drops only as many
// copies as fit in its timeout. It returns the last response, with the sums of all.
func dropCopies(ctx context.Context, cl adminapi.Client, in adminapi.DropRequest) (adminapi.DropResponse, error) {
	copies, bytes := 0, int64(0)
	for {
		out, err := adminapi.OpDrop.Call(ctx, cl, in)
		if err != nil {
			return out, err
		}
		copies, bytes = copies+out.Copies, bytes+out.Bytes
		switch {
		case out.Copies == 0 && out.Left > 0:
			return out, fmt.Errorf("dropped %s, then no more within the time of a request: try again (copies left: %d)", status.CopiesOf(copies, bytes), out.Left)
		case in.DryRun || out.Left == 0:
			out.Copies, out.Bytes = copies, bytes
			return out, nil
		}
	}
}

// droppedText describes the result of dropCopies.
func droppedText(in adminapi.DropRequest, res adminapi.DropResponse) string {
	switch {
	case res.Copies == 0:
		return noCopies(in.Selector) + "\n"
	case !in.DryRun:
		return fmt.Sprintf("dropped %s; their space is free in a moment, except where chunks in use share it\n", status.CopiesOf(res.Copies, res.Bytes))
	}
	text := fmt.Sprintf("would drop %s, which frees at most that much\n", status.CopiesOf(res.Copies, res.Bytes))
	if n := len(res.BelowFactor); n > 0 {
		text += fmt.Sprintf("chains that lack a member: %d. Dropping their copies requires --i-accept-data-loss\n", n)
	}
	return text
}
