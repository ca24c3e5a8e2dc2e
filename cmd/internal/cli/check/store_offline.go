package check

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"catena/chain/tablet"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/cli"
	"catena/cmd/internal/node/datadir"
	"catena/cmd/internal/server"
	"catena/objectd/store"
	"catena/objectd/vfs"
)

// This file has the commands that work on the directory of a stopped server.

const offlineHelp = "\n\nDIR is a data directory that no server uses. Run the command as the server's user."

// rebuildScope is what a rebuild verifies.
const rebuildScope = "the headers, the log or the index"

func StoreCheckCommand(env cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use: "check DIR", Short: "Verify the store of a stopped server", Args: oneDirectory,
		Long: "Reads the headers, the log, the index and all objects of a store, and lists the damage. It changes nothing.\n" +
			"It also verifies the checksums of the identity, keys, certificates, map and master's log beside the store.\n" +
			"The exit status is 1 if anything is damaged or cannot be checked." + offlineHelp,
	}
	out := cli.AddOutput(c, env)
	c.RunE = func(_ *cobra.Command, args []string) error {
		dir, err := env.Path(args[0])
		if err != nil {
			return err
		}
		report, err := withStoppedStore(dir, checkDirectory)
		if err != nil {
			return err
		}
		if err := out.Print(report, findingsText(report, "the store")); err != nil || len(report.Findings) == 0 {
			return err
		}
		return errors.Join(missingFilesAdvice(dir, report), checkAdvice(report))
	}
	return c
}

// checkAdvice returns what to do about the findings of a check.
func checkAdvice(r store.Report) error {
	var inside, beside error
	for _, f := range r.Findings {
		if f.Part == partBesideStore {
			beside = errors.New("a start repairs files outside the store if other directories or masters have them; if the identity and its spare " +
				"are both damaged, run `catena recover` with all directories; see docs/reference/recovery.md#files-beside-the-store")
		} else {
			inside = errors.New("the store is damaged; if other stores have its data, start the server and run `catena scrub --wait`; " +
				"otherwise upload objects with a damaged chunk or payload again, and run `catena recover` with all directories for other damage")
		}
	}
	return errors.Join(inside, beside)
}

// StoreRebuildCommand returns `catena store rebuild`, an older form of `catena recover`.
func StoreRebuildCommand(env cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use: "rebuild DIR", Short: "Repair or salvage the store of a stopped server; an older form of `catena recover`", Args: oneDirectory, Hidden: true,
	}
	out, rebuilder := cli.AddOutput(c, env), AddRebuildFlags(c)
	salvage := c.Flags().Bool("i-accept-data-loss", false, "salvage the store if it has lost records; this cannot be undone")
	c.RunE = func(_ *cobra.Command, args []string) error {
		dir, err := env.Path(args[0])
		if err != nil {
			return err
		}
		report, err := rebuilder.Rebuild(dir, *salvage)
		return PrintRebuild(out, report, err)
	}
	return c
}

// Rebuilder repairs or salvages the stores of a stopped server.
type Rebuilder struct {
	uncertain    string
	keepSettings bool
}

// AddRebuildFlags adds the flags of a salvage to a command.
func AddRebuildFlags(c *cobra.Command) *Rebuilder {
	r := &Rebuilder{}
	c.Flags().StringVar(&r.uncertain, "uncertain", "list",
		"in a salvage, for objects and settings that a lost record may have deleted: omit, keep, or list, which changes nothing if it lists any key")
	c.Flags().BoolVar(&r.keepSettings, "keep-settings", false, "with --uncertain omit, keep the uncertain settings and identities")
	return r
}

// Validate returns a usage error if a flag is wrong.
func (r *Rebuilder) Validate() error {
	if _, ok := uncertainPolicies[r.uncertain]; !ok {
		return cli.Usage(fmt.Errorf("--uncertain %q: want list, omit or keep", r.uncertain))
	}
	return nil
}

// Rebuild is store.Rebuild for the store in a data directory.
func (r *Rebuilder) Rebuild(dir string, salvage bool) (store.Report, error) {
	if err := r.Validate(); err != nil {
		return store.Report{}, err
	}
	return withStoppedStore(dir, func(cfg store.Config) (store.Report, error) {
		if err := checkOwner(cfg.Dir, os.Geteuid()); err != nil {
			return store.Report{}, err
		}
		return store.Rebuild(cfg, store.RebuildOptions{Salvage: salvage, Uncertain: uncertainPolicies[r.uncertain], KeepSettings: r.keepSettings})
	})
}

var uncertainPolicies = map[string]store.UncertainPolicy{"list": store.ListUncertain, "omit": store.OmitUncertain, "keep": store.KeepUncertain}

// PrintRebuild prints the result of a rebuild, and adds advice to its error.
func PrintRebuild(out *cli.Output, r store.Report, err error) error {
	text := findingsText(r, rebuildScope) + affectedText(r)
	switch {
	case err == nil:
		return out.Print(r, text+salvagedText(r))
	case errors.Is(err, store.ErrNeedsSalvage):
		return errors.Join(out.Print(r, text), err,
			errors.New("a salvage cannot be undone: put back any missing files; if this is the only copy, copy the directory; then confirm with --i-accept-data-loss"))
	case errors.Is(err, store.ErrUncertain):
		return errors.Join(out.Print(r, text), err,
			errors.New("this was a dry run; save this list, and repeat the command: --uncertain omit deletes the uncertain objects, settings "+
				"and identities permanently, so that no deleted one returns; it keeps buckets and accounts, but disables all keys of the listed accounts "+
				"(see also --keep-settings); --uncertain keep restores them"))
	case len(r.Objects) > 0: // a second run cannot list what this one has removed
		return errors.Join(out.Print(r, text), err)
	}
	return err
}

func oneDirectory(c *cobra.Command, args []string) error {
	if len(args) != 1 {
		return cli.Usage(fmt.Errorf("want one data directory; see %s --help", c.CommandPath()))
	}
	return nil
}

// withStoppedStore calls work for the store in a data directory. It locks the whole directory, because a server does not
// keep the lock of a store that did not open.
func withStoppedStore(dir string, work func(store.Config) (store.Report, error)) (store.Report, error) {
	cfg := store.Config{FS: server.NewFS(), Dir: filepath.Join(dir, datadir.StoreFolder), DecodeRows: tablet.DecodeRows}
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
		rows = append(rows, []string{f.Part, filepath.Join(datadir.StoreFolder, f.File), f.Detail})
	}
	return fmt.Sprintf("store %.8s: %s\n", r.Store, phrase.CountOf(len(r.Findings), "finding")) + phrase.FormatTable("  ", rows)
}

var problemMeanings = map[string]string{
	"uncertain":   "it is intact, but a lost record may have deleted or replaced it",
	"incomplete":  "a version or an unfinished upload is lost",
	"unconfirmed": "a delete stays in effect, although it may never have been acknowledged",
	"no_bucket":   "the object is reachable only if another store has the bucket's record",
}

func affectedText(r store.Report) string {
	if len(r.Objects) == 0 {
		return ""
	}
	rows, counts := [][]string{{"PROBLEM", "BUCKET", "KEY"}}, map[string]int{}
	for _, o := range r.Objects {
		if o.BucketID.IsZero() {
			o.Bucket = "(system)"
		}
		key := strconv.Quote(o.Key)
		if o.Name != "" {
			key += " named " + strconv.Quote(o.Name)
		}
		rows = append(rows, []string{o.Problem, cmp.Or(o.Bucket, o.BucketID.String()), key})
		counts[o.Problem]++
	}
	text := phrase.FormatTable("  ", rows)
	for _, problem := range slices.Sorted(maps.Keys(counts)) {
		text += fmt.Sprintf("%s (%s): %s.\n", problem, phrase.CountOf(counts[problem], "key"), problemMeanings[problem])
	}
	return text + "Keys that only the lost records named are unknown.\n"
}

// replicasText counts what a salvage has kept, and lists the replicas with a loss.
func replicasText(r store.Report) string {
	rows, versions, chunks := [][]string{{"CHAIN", "VERSIONS KEPT", "LOSS"}}, 0, 0
	for _, s := range r.Replicas {
		versions, chunks = versions+s.Versions, chunks+s.Chunks
		switch {
		case !s.CanStart:
			rows = append(rows, []string{fmt.Sprint(s.Chain), "0", "the whole replica; it cannot be forced"})
		case s.MayLackRows:
			rows = append(rows, []string{fmt.Sprint(s.Chain), fmt.Sprint(s.Versions), "any of its objects, settings and deletes in the lost records"})
		}
	}
	text := fmt.Sprintf("It has kept %s and %s in %s.\n", phrase.CountOf(versions, "object version"), phrase.CountOf(chunks, "intact chunk"), phrase.CountOf(len(r.Replicas), "replica"))
	if r.RemovedKeys > 0 {
		text += fmt.Sprintf("It has REMOVED versions or uploads of %s.\n", phrase.CountOf(r.RemovedKeys, "key"))
	}
	if len(rows) > 1 {
		text += phrase.FormatTable("  ", rows)
	}
	return text
}

func salvagedText(r store.Report) string {
	if !r.Salvaged {
		return "The index is complete, and the store opens. Objects were NOT verified or repaired: `catena store check` lists the damaged ones, and missing files.\n" +
			"Only an intact copy on another store, or a new upload, repairs those.\n"
	}
	return "The store was salvaged. Its replicas may lack acknowledged writes and deletes, so they do not serve.\n" + replicasText(r) +
		"After the next start, other stores refill this one. If chains have no other copy, run `catena recover` while the server runs.\n" +
		"Policies and revocations may be lost too, so keep clients away until you have checked them (docs/reference/recovery.md#salvage-a-store).\n"
}
