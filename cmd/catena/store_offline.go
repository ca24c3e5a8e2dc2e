package main

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"catena/chain/tablet"
	"catena/objectd/store"
	"catena/objectd/vfs"
)

// This file has the commands that work on the directory of a stopped server.

const offlineHelp = "\n\nDIR is a data directory that no server uses. Run the command as the server's user."

// rebuildScope is what a rebuild verifies.
const rebuildScope = "the headers, the log or the index"

func storeCheckCommand(env environment) *cobra.Command {
	c := &cobra.Command{
		Use: "check DIR", Short: "Verify the store of a stopped server", Args: oneDirectory,
		Long: "Reads the headers, the log, the index and all objects of a store, and lists the damage. It changes nothing.\n" +
			"The exit status is 1 if anything is damaged or cannot be checked." + offlineHelp,
	}
	out := addOutput(c, env)
	c.RunE = func(_ *cobra.Command, args []string) error {
		report, err := withStoppedStore(args[0], store.Check)
		if err != nil {
			return err
		}
		if err := out.print(report, findingsText(report, "the store")); err != nil || len(report.Findings) == 0 {
			return err
		}
		return errors.New("the store is damaged; if other stores have its data, start the server and run `catena scrub --wait`; " +
			"otherwise upload objects with a damaged chunk or payload again, and see `catena store rebuild --help` for other damage")
	}
	return c
}

func storeRebuildCommand(env environment) *cobra.Command {
	c := &cobra.Command{
		Use: "rebuild DIR", Short: "Repair or salvage the store of a stopped server", Args: oneDirectory,
		Long: "Rebuilds a missing or damaged index from the store's log, and a damaged log from its index. If records are missing from both,\n" +
			"it salvages the store: it keeps what verifies, and lists the rest. Salvaged replicas serve again only after `catena force`.\n" +
			"A running server does all this by itself if the other stores have the data. An interrupted run can be repeated." + offlineHelp,
	}
	out := addOutput(c, env)
	accept := c.Flags().Bool("i-accept-data-loss", false, "salvage the store if it has lost records; this cannot be undone")
	c.RunE = func(_ *cobra.Command, args []string) error {
		report, err := withStoppedStore(args[0], func(cfg store.Config) (store.Report, error) { return store.Rebuild(cfg, *accept) })
		if errors.Is(err, store.ErrNeedsSalvage) {
			return errors.Join(out.print(report, findingsText(report, rebuildScope)+atRiskText(report)), err,
				errors.New("a salvage cannot be undone: put back any missing files; if this is the only copy, copy the directory; then confirm with --i-accept-data-loss"))
		}
		if err != nil {
			return err
		}
		return out.print(report, findingsText(report, rebuildScope)+atRiskText(report)+salvagedText(report))
	}
	return c
}

func oneDirectory(c *cobra.Command, args []string) error {
	if len(args) != 1 {
		return usage(fmt.Errorf("want one data directory; see %s --help", c.CommandPath()))
	}
	return nil
}

// withStoppedStore calls work for the store in a data directory. It locks the whole directory, because a server does not
// keep the lock of a store that did not open.
func withStoppedStore(dir string, work func(store.Config) (store.Report, error)) (store.Report, error) {
	cfg := store.Config{FS: newFS(), Dir: filepath.Join(dir, storeFolder), DecodeRows: tablet.DecodeRows}
	if _, err := cfg.FS.Stat(cfg.Dir); err != nil {
		return store.Report{}, fmt.Errorf("no store in %s: %w", dir, err)
	}
	lock, err := cfg.FS.Lock(filepath.Join(dir, "LOCK"))
	if errors.Is(err, vfs.ErrLocked) {
		err = fmt.Errorf("%s is in use: stop its server, or run `catena scrub --wait`", dir)
	}
	if err != nil {
		return store.Report{}, err
	}
	defer lock.Close()
	return work(cfg)
}

// findingsText lists the damage. scope names what was verified.
func findingsText(r store.Report, scope string) string {
	if len(r.Findings) == 0 {
		return fmt.Sprintf("store %.8s: no damage found in %s\n", r.Store, scope)
	}
	rows := [][]string{{"DAMAGED", "FILE", "DETAIL"}}
	for _, f := range r.Findings {
		rows = append(rows, []string{f.Part, filepath.Join(storeFolder, f.File), f.Detail})
	}
	return fmt.Sprintf("store %.8s: %s\n", r.Store, countOf(len(r.Findings), "finding")) + formatTable("  ", rows)
}

func atRiskText(r store.Report) string {
	if len(r.AtRisk) == 0 {
		return ""
	}
	text := "A salvage may undo the changes to these keys, because they follow a lost record. Keep this list:\n  " + strings.Join(r.AtRisk, "\n  ") + "\n"
	if len(r.AtRisk) == store.MaxAtRisk {
		text += "  there may be more\n"
	}
	return text + "The keys in the lost records themselves are unknown.\n"
}

func salvagedText(r store.Report) string {
	if !r.Salvaged {
		return "The index is complete, and the store opens. Objects were NOT verified or repaired: `catena store check` lists the damaged ones.\n" +
			"Only an intact copy on another store, or a new upload, repairs those.\n"
	}
	rows := [][]string{{"CHAIN", "REPLICA", "CHUNKS", "LAST ENTRY", "OMITTED ENTRIES", "CAN BE FORCED"}}
	for _, s := range r.Replicas {
		rows = append(rows, []string{
			fmt.Sprint(s.Chain), fmt.Sprintf("%.8s/%d", r.Store, s.Incarnation), fmt.Sprint(s.Chunks), fmt.Sprint(s.Seq), fmt.Sprint(s.Omitted), fmt.Sprint(s.CanStart),
		})
	}
	return "The store was salvaged. Its replicas may lack acknowledged writes and deletes, so they do not serve.\n" + formatTable("  ", rows) +
		fmt.Sprintf("Start the server: other stores refill this one. If chains have no other copy, `catena force all %.8s` restarts them.\n", r.Store)
}
