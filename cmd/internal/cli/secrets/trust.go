package secrets

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"catena/cmd/internal/admin/status"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/cli"
	"catena/cmd/internal/manage/adminapi"
	"catena/master/state"
)

// This file has the commands for the secrets between nodes.

const (
	backupStaysValid = "your backup of the masters stays valid\n"
	backupAfterCA    = "MAKE A NEW BACKUP NOW: `catena backup FILE`. An older one has the old CA, and cannot restore the masters on a new host\n"
)

// trustChange describes a command that changes the secrets between nodes.
type trustChange struct {
	action state.TrustKind
	// use ends with NODE if the action concerns one.
	use, short, long string
	// done is printed at the end. NODE in it stands for the node's id.
	done string
}

var (
	replaceTokens = trustChange{
		action: state.RevokeTokens, use: "tokens", short: "Revoke all join tokens",
		long: "Revoke all join tokens. Nodes that have joined stay, and may keep the old token in their settings.",
		done: "all join tokens are revoked; look for strangers in `catena node list`\n" + backupStaysValid,
	}
	replaceJoinSecret = trustChange{
		action: state.RevokeJoinSecrets, use: "join-secret", short: "Switch to the join secret that is now in --join-secret-file",
		long: "First write the new secret to the --join-secret-file of each host. The command revokes every join secret in use, except for\n" +
			"the one in this server's file. Each node then reads its file again. A revoked secret never works again.",
		done: "the old join secret is revoked; look for strangers in `catena node list`\n" + backupStaysValid,
	}
	replaceCertificate = trustChange{
		action: state.ReplaceNodeKey, use: "certificate NODE", short: "Replace the key and the certificate of a node",
		long: "The node creates a new key, and all nodes then refuse the old one. The node must run. If the files of a node with the\n" +
			"role master have leaked, replace the CA too.",
		done: "node NODE has a new key and certificate, and the old ones are refused\n" +
			"if its files have leaked and it has the role master, also run `catena secrets replace ca`\n" + backupStaysValid,
	}
	replaceCA = trustChange{
		action: state.RevokeCA, use: "ca", short: "Replace the CA of the certificates between nodes",
		long: "Revoke the CA and its join tokens at once, and issue all certificates again with a new one. Nodes keep their keys and\n" +
			"connections. A node that is down follows when it returns. Make a new backup afterwards.",
		done: "the CA is replaced, and all join tokens are revoked; look for strangers in `catena node list`\n" + backupAfterCA,
	}
	replaceGossipKey = trustChange{
		action: state.RevokeGossipKey, use: "gossip-key", short: "Replace the key of the gossip between nodes",
		long: "Replace the key of the gossip between nodes. That also happens whenever a node is removed or locked out.",
		done: "the gossip key is replaced\n" + backupStaysValid,
	}
)

// LockCommand returns `catena node lock`.
func LockCommand(env cli.Env) *cobra.Command {
	return trustChange{
		action: state.LockNode, use: "lock NODE", short: "Lock a stolen node out of the cluster at once",
		long: "All nodes close their connections with the node, and refuse new ones. The command also replaces the CA and the gossip key,\n" +
			"and revokes all join tokens and the join secret. It does not wait for copies: the node's data is absent, as if its host\n" +
			"were off. The command refuses if the masters would lose their majority.",
		done: "node NODE is locked out; the CA and the gossip key are replaced, and tokens and join secret are revoked\n" +
			"  look for strangers, and for other nodes on its host: catena node list\n" +
			"  unless it had only the role objectd: catena secrets replace admin-credentials; catena secrets replace cluster-secret\n" +
			"  replace its copies: catena node remove NODE\n" + backupAfterCA,
	}.command(env)
}

// UnlockCommand returns `catena node unlock`.
func UnlockCommand(env cli.Env) *cobra.Command {
	return trustChange{
		action: state.UnlockNode, use: "unlock NODE", short: "Let a node return that was locked out by mistake",
		long: "Accept the node's key again. Any copy of its directories can then connect too, and gets the new secrets.",
		done: "node NODE is no longer locked out: start it\n",
	}.command(env)
}

func (t trustChange) command(env cli.Env) *cobra.Command {
	c := &cobra.Command{Use: t.use, Short: t.short, Long: t.long + cli.AdminHelp, Args: cli.NoArgs}
	if strings.HasSuffix(t.use, " NODE") {
		c.Long, c.Args = t.long+cli.NodeNameHelp, cli.WantArgs(1, 1)
	}
	flags, out := cli.AddAdminFlags(c, env), cli.AddOutput(c, env)
	c.RunE = func(c *cobra.Command, args []string) error {
		in := adminapi.TrustRequest{Action: t.action}
		err := flags.Call(c.Context(), func(ctx context.Context, cl adminapi.Client) (err error) {
			if len(args) > 0 {
				if in.Node, err = t.resolve(ctx, cl, args[0]); err != nil {
					return err
				}
			}
			_, err = adminapi.OpTrust.Call(ctx, cl, in)
			return err
		})
		if err != nil {
			return err
		}
		var trust *adminapi.Trust
		err = flags.Retry(c.Context(), confirmWait, func(ctx context.Context, cl adminapi.Client) (err error) {
			trust, err = confirmed(ctx, cl, in)
			return err
		})
		if err != nil {
			return t.unfinished(err)
		}
		return out.Print(trust, strings.ReplaceAll(t.done, "NODE", fmt.Sprintf("%.8s", in.Node))+status.UnfinishedTrust(trust))
	}
	return c
}

// resolve returns the id of a node.
func (t trustChange) resolve(ctx context.Context, cl adminapi.Client, name string) (string, error) {
	st, err := adminapi.OpStatus.Call(ctx, cl, nil)
	if err != nil {
		return "", err
	}
	n, err := cli.ResolveNode(st, name)
	if err == nil && t.action == state.ReplaceNodeKey && !n.Alive {
		err = fmt.Errorf("node %s is absent, so it cannot create a key: start it, or use `catena node lock`", status.NodeName(n))
	}
	return n.ID, err
}

// confirmWait is how long a command waits for the nodes that run.
const confirmWait = time.Minute

// confirmed returns an error until the nodes that run have carried out a change.
func confirmed(ctx context.Context, cl adminapi.Client, in adminapi.TrustRequest) (*adminapi.Trust, error) {
	st, err := adminapi.OpStatus.Call(ctx, cl, nil)
	switch {
	case err != nil:
		return nil, err
	case st.Trust == nil || st.Leader == "":
		return nil, adminapi.ErrUnavailable
	case len(st.Trust.Pending) > 0:
		return nil, errors.New(st.Trust.Pending[len(st.Trust.Pending)-1])
	}
	for _, n := range st.Nodes {
		if n.ID == in.Node && in.Action == state.ReplaceNodeKey && n.ReplacingKey {
			return nil, fmt.Errorf("node %s still has its old certificate", status.NodeName(n))
		}
	}
	return st.Trust, nil
}

func (t trustChange) unfinished(cause error) error {
	advice := "The cluster continues, and `catena status` shows what is left"
	if strings.HasSuffix(t.done, backupAfterCA) {
		advice += ". Make a new backup afterwards"
	}
	return fmt.Errorf("the change is recorded, but not finished: %w\n%s", cause, advice)
}

// fetchTrust implements section.fetch.
func fetchTrust(ctx context.Context, cl adminapi.Client) (any, string, error) {
	st, err := adminapi.OpStatus.Call(ctx, cl, nil)
	t := st.Trust
	if err != nil || t == nil {
		return nil, "", err
	}
	times := func(n uint64) string { return phrase.CountOf(int(n), "time") }
	return t, fmt.Sprintf("CA: replaced %s\njoin tokens: revoked %s\njoin secrets: %d revoked\ngossip key: replaced %s\n%s",
		times(t.CAs), times(t.Tokens+t.CAs), t.JoinSecrets, times(t.GossipKeys), status.UnfinishedTrust(t)), nil
}
