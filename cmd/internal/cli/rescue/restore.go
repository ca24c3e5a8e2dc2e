package rescue

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"catena/chain"
	"catena/cmd/internal/base/dirfile"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/cli"
	"catena/cmd/internal/node/backup"
	"catena/cmd/internal/node/config"
	"catena/cmd/internal/node/datadir"
	"catena/cmd/internal/node/recovery"
	"catena/cmd/internal/secrets/keys"
	"catena/cmd/internal/secrets/rootkey"
	"catena/cmd/internal/server"
	"catena/master"
)

// restoreRequest has the arguments of a restore from a backup. It prepares the directories of one stopped node, and changes no store.
type restoreRequest struct {
	file      string
	settings  config.Config
	overrides datadir.Overrides
	// asServer is set if a new node takes all roles.
	asServer bool
	// hasStateDirFlag is set if the command line has --state-dir, which the start needs too.
	hasStateDirFlag bool
	// unsealed allows keys in plaintext although the cluster has had an outside root key.
	unsealed bool
	// passphraseFile is optional.
	passphraseFile string
}

func (r *restoreRequest) addFlags(c *cobra.Command) {
	c.Flags().StringVar(&r.passphraseFile, "passphrase-file", "", "`file` with the passphrase of the backup; the default is the secret key of the admin credentials")
	c.Flags().BoolVar(&r.asServer, "server", false, "with a backup, make empty directories a node for catena server, instead of catena master")
	c.Flags().BoolVar(&r.unsealed, "unsealed", false, "with a backup, write the keys in plaintext, because the outside KMS root key is lost")
}

// RestoreCommand returns `catena restore`, an older form of `catena recover --backup`.
func RestoreCommand(env cli.Env) *cobra.Command {
	var r restoreRequest
	var asJSON bool
	c := &cobra.Command{
		Use: "restore FILE DIR...", Short: "Bring lost masters or a lost cluster secret back from a backup; an older form of `catena recover --backup`", Hidden: true,
		Args: func(c *cobra.Command, args []string) error {
			if len(args) < 2 {
				return cli.Usage(fmt.Errorf("restore: want a backup and the directories of a node; see %s --help", c.CommandPath()))
			}
			return nil
		},
	}
	s := cli.AddKeySettings(c, env, "state-dir")
	r.addFlags(c)
	addRestoreOverrides(c, &r.overrides)
	c.Flags().BoolVar(&asJSON, "json", false, "describe the result as JSON")
	c.RunE = func(c *cobra.Command, args []string) error {
		l, err := s.Load(args[1:])
		if err != nil {
			return cli.Usage(err)
		}
		for _, w := range l.Warnings {
			env.Warn(w)
		}
		if r.file, err = env.Path(args[0]); err != nil {
			return err
		}
		r.settings = l.Config
		r.hasStateDirFlag = c.Flags().Changed("state-dir")
		found, err := r.inspect(c.Context(), env)
		if err != nil {
			return err
		}
		out, err := r.write(found)
		if err != nil {
			return err
		}
		if asJSON {
			return json.NewEncoder(env.Stdout).Encode(out)
		}
		fmt.Fprintf(env.Stdout, "%s\n%s\n", out.text(), strings.Join(out.next(), "\n"))
		return nil
	}
	c.AddCommand(giveUpCommand(env))
	return c
}

// restoreOverrides are the flags of AddOverrides that decide which directories are used.
var restoreOverrides = []string{"new-store", "older-state", "replaced-store", "rebuild-identity"}

func addRestoreOverrides(c *cobra.Command, o *datadir.Overrides) {
	var server cobra.Command
	cli.AddOverrides(&server, o)
	for _, name := range restoreOverrides {
		flag := server.Flag(name)
		flag.Usage = strings.TrimPrefix(flag.Usage, "for one start: ")
		c.Flags().AddFlag(flag)
	}
}

// explainOverrides extends an error of datadir.Open, whose advice about flags is worded for a start of the server.
func explainOverrides(err error) error {
	errs := []error{err}
	if strings.Contains(err.Error(), "--new-store") {
		errs = append(errs, errors.New("to follow that advice, give --new-store to this command first: it prints the command that starts the node"))
	}
	if strings.Contains(err.Error(), "--join") || strings.Contains(err.Error(), "--new-cluster") {
		errs = append(errs, errors.New("--join and --new-cluster apply only to `catena server`, and do not restore masters: "+
			"to restore without these directories, keep them as they are, and give this command an empty one"))
	}
	if strings.Contains(err.Error(), "`catena recover") {
		errs = append(errs, errors.New("run `catena recover` without the backup, which these directories do not need"))
	}
	return errors.Join(errs...)
}

// restoreResult is the result of a restore.
type restoreResult struct {
	backupSummary
	Node chain.NodeID `json:"node"`
	// Start is the command that starts the node, without the operator's own flags.
	Start string `json:"start"`
	// Keys is set if lost keys files were replaced.
	Keys bool `json:"restored_keys"`
	// Masters is set if the next start restores the masters.
	Masters bool `json:"restores_masters"`
}

func (r restoreResult) text() string {
	source := fmt.Sprintf("cluster %s from the backup of %s", r.Cluster, r.Created.Format(time.RFC3339))
	var lines []string
	if r.Keys {
		lines = append(lines, "restored the cluster secret and the admin credentials of "+source, oldCredentialsWarning)
	}
	if r.Masters {
		lines = append(lines, "prepared the restore of "+source)
	}
	return strings.Join(lines, "\n")
}

const oldCredentialsWarning = "If you have replaced the admin credentials since, the old ones work again, unless another node has the new ones."

func (r restoreResult) next() []string {
	if r.Masters {
		return []string{
			"After the restore, use `catena node remove` for each old master that will not return.",
			"Now start this node, and `catena status` shows what it waits for:\n  " + r.Start,
		}
	}
	return []string{"The masters were not restored. If most of them are lost too, run this command again. Otherwise start this node:\n  " + r.Start}
}

// restoreFindings is what a restore has found before it changes anything.
type restoreFindings struct {
	backup *backup.Backup
	// before is the record of the directories, or zero if they are empty. config opens them.
	before               datadir.Record
	config               datadir.Config
	hasLeader, lacksKeys bool
}

// inspect opens the backup, and asks the other nodes. It returns an error if there is nothing to restore.
func (r *restoreRequest) inspect(ctx context.Context, env cli.Env) (*restoreFindings, error) {
	b, err := r.openBackup(ctx, env)
	if err != nil {
		return nil, err
	}
	before, exists := datadir.Peek(r.settings.Dirs)
	cfg, err := r.identityConfig(b, before, exists)
	if err != nil {
		return nil, err
	}
	leader, err := b.FindLeader(ctx, r.settings.Dirs)
	if err != nil {
		return nil, err
	}
	lacksKeys := exists && keys.Need(server.KeysNode(before), dirfile.OS{}, r.settings.Dirs, b.Keys)
	if leader != nil && !lacksKeys {
		return nil, fmt.Errorf("the masters of cluster %s work, with their leader on node %s, so nothing was changed: "+
			"they replace lost voters by themselves, and `catena token create` admits new masters", b.State.Cluster, leader.Node)
	}
	if lacksKeys || !before.Formed {
		if err := r.sealKeys(ctx, b, before); err != nil {
			return nil, err
		}
	}
	cfg.Probe, cfg.Restoring = env.Probe, cfg.Restoring && leader == nil
	return &restoreFindings{backup: b, before: before, config: cfg, hasLeader: leader != nil, lacksKeys: lacksKeys}, nil
}

// write prepares the directories.
func (r *restoreRequest) write(f *restoreFindings) (out restoreResult, err error) {
	set, err := datadir.Open(f.config)
	if err != nil {
		return out, explainOverrides(err)
	}
	defer set.Close()
	out = restoreResult{backupSummary: summarize(r.file, f.backup), Node: set.Record().Node, Start: r.startCommand(f.backup, set.Record())}
	out.Keys, out.Masters = findLosses(set, f.before, f.backup.Keys, f.hasLeader)
	return out, out.install(f.backup, set)
}

// step plans the restore for `catena recover`.
func (r *restoreRequest) step(ctx context.Context, env cli.Env) (*step, error) {
	f, err := r.inspect(ctx, env)
	if err != nil {
		return nil, err
	}
	p := recoveryPlan{Cluster: f.backup.State.Cluster, Way: recovery.RestoreBackup, Needed: true}
	p.Found = []string{fmt.Sprintf("%s is a backup of cluster %.8s from %s", r.file, p.Cluster, f.backup.Created.Format(time.RFC3339))}
	if f.lacksKeys || !f.before.Formed {
		p.Steps, p.Unknown = []string{"write the cluster secret and the admin credentials from the backup"}, []string{oldCredentialsWarning}
	}
	if !f.hasLeader {
		p.Steps = append(p.Steps, "if most masters have lost their logs, start new ones on this host, which first wait for every store that may know more than the backup")
	}
	return &step{plan: p, carryOut: func(_ context.Context, p *recoveryPlan) error {
		out, err := r.write(f)
		if err == nil {
			p.Prepared, p.Restore, p.result, p.Next = true, &out, out.text(), out.next()
		}
		return err
	}}, nil
}

// sealKeys seals the keys of a backup before they reach a directory. rec is the record of the directories, or zero.
func (r *restoreRequest) sealKeys(ctx context.Context, b *backup.Backup, rec datadir.Record) error {
	root, err := rootkey.Load(r.settings.RootKey)
	switch {
	case err != nil || r.unsealed || max(b.State.Feature, rec.FeatureLevel()) < chain.FeatureEncryption:
		return err
	case b.RootKey != "" && !root.IsOutside():
		return fmt.Errorf("the cluster seals its keys with the outside KMS root key %s, so nothing was changed: "+
			"give this command the server's kms settings, or --unsealed if that key is lost for good", b.RootKey)
	}
	b.Keys, err = b.Keys.Seal(ctx, root)
	return err
}

// findLosses reports what the directories need from a backup. before is their record from before they were opened.
func findLosses(set *datadir.Set, before datadir.Record, saved keys.Keys, hasLeader bool) (lostKeys, lostMasters bool) {
	if !before.Formed {
		return false, true
	}
	lostKeys = keys.Need(server.KeysNode(before), set.FS(), set.Dirs(), saved)
	if before.Shared {
		// The masters may lack a leader only because this node cannot start without its keys.
		return lostKeys, !hasLeader && !lostKeys
	}
	return lostKeys, !hasLeader && !hasMasters(set, before)
}

// install writes the parts of a backup that r names.
func (r restoreResult) install(b *backup.Backup, set *datadir.Set) error {
	if !r.Keys && !r.Masters {
		err := errors.New("most masters in these directories still have their logs, and the keys are readable, so nothing was restored: start the server as usual")
		return errors.Join(err, server.CheckMasterKey(set.Dirs(), b.Keys))
	}
	if r.Keys {
		if err := server.RestoreKeys(set, b.Keys); err != nil {
			return err
		}
	}
	if r.Masters {
		return b.Install(set)
	}
	return nil
}

// identityConfig returns the configuration for opening the directories, or an error if the backup does not match them. rec is
// their record, if they have one.
func (r *restoreRequest) identityConfig(b *backup.Backup, rec datadir.Record, exists bool) (datadir.Config, error) {
	cfg := datadir.Config{Dirs: r.settings.Dirs, StateDir: r.settings.StateDir, Roles: rec.NodeRoles(), Overrides: r.overrides, StoreOf: server.StoreOf}
	switch {
	case !exists && !b.HasNetwork:
		return cfg, errors.New("the directories have no store, and the backup is of a server without other nodes. " +
			"A backup has no objects: give the directories of that server")
	case !exists && r.asServer:
		cfg.Join, cfg.Roles = b.NewNode, chain.AllRoles
	case !exists && len(cfg.Dirs) > 1:
		return cfg, cli.Usage(errors.New("restore: the directories are empty, and a master has only one: give one, or add --server"))
	case !exists:
		cfg.Join, cfg.Roles = b.NewNode, chain.RoleMaster
	case rec.Cluster != b.State.Cluster:
		return cfg, fmt.Errorf("the directories belong to cluster %s, but the backup to cluster %s: nothing was changed", rec.Cluster, b.State.Cluster)
	case !cfg.Roles.HasAny(chain.RoleMaster):
		return cfg, fmt.Errorf("the directories belong to a node with only the role %s, which cannot run a master: restore to an empty directory", cfg.Roles)
	default:
		cfg.Restoring = true
		cfg.CheckPlan = func(p datadir.Plan, _ func(string) error) error { return server.CheckStoreData(p) }
	}
	return cfg, nil
}

// hasMasters reports whether a majority of the voters in a record can run.
func hasMasters(set *datadir.Set, rec datadir.Record) bool {
	cfg := master.Config{Cluster: rec.Cluster, Recorded: rec.Voters(), HasServed: true, LogFloor: rec.LogFloor}
	for _, u := range set.Plan().Use {
		if d, err := server.MasterDir(u, server.NewFS()); err == nil && slices.Contains(cfg.Recorded, u.Store) {
			cfg.Dirs = append(cfg.Dirs, d)
		}
	}
	return master.Check(cfg) == nil
}

// startCommand returns the command that starts a node.
func (r *restoreRequest) startCommand(b *backup.Backup, rec datadir.Record) string {
	words := []string{"catena", "server"}
	if rec.NodeRoles() == chain.RoleMaster {
		words[1] = "master"
	}
	if rec.Shared {
		words = append(words, "--listen", "ADDRESS")
	}
	if b.HasNetwork && b.CA == nil {
		words = append(words, "--insecure-dev")
	}
	if r.overrides.OlderState { // the host remembers the newer directories until a start has completed
		words = append(words, "--older-state")
	}
	if r.hasStateDirFlag {
		words = append(words, "--state-dir", phrase.ShellQuote(r.settings.StateDir))
	}
	for _, d := range r.settings.Dirs {
		words = append(words, phrase.ShellQuote(d))
	}
	return strings.Join(words, " ")
}
