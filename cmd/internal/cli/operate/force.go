package operate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"catena/chain"
	"catena/cmd/internal/admin/status"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/cli"
	"catena/cmd/internal/manage/adminapi"
)

const forceWarning = "If the chain has the system tablet, " + status.RevocationWarning + ".\n"

// allChains replaces the chain number to force all chains of a store.
const allChains = "all"

// ForceCommand returns `catena force`, an older form of `catena recover`.
func ForceCommand(env cli.Env) *cobra.Command {
	var flags *cli.AdminFlags
	var out *cli.Output
	var reason string
	var accept, withoutNewer bool
	c := &cobra.Command{
		Use:    "force CHAIN REPLICA --reason TEXT --i-accept-data-loss",
		Short:  "Restart a chain, or `all`, from a replica that may lack acknowledged writes; an older form of `catena recover`",
		Hidden: true,
		Args: func(c *cobra.Command, args []string) error {
			if len(args) != 2 {
				return cli.Usage(fmt.Errorf("force: want a chain and a replica; see %s --help", c.CommandPath()))
			}
			return nil
		},
		RunE: func(c *cobra.Command, args []string) error {
			in, err := forceRequest(args[0], reason, accept)
			if err != nil {
				return cli.Usage(err)
			}
			in.WithoutNewer = withoutNewer
			if args[0] == allChains {
				return forceAll(c.Context(), flags, out, in, args[1])
			}
			return flags.Call(c.Context(), func(ctx context.Context, cl adminapi.Client) error {
				return force(ctx, out, cl, in, args[1])
			})
		},
	}
	flags, out = cli.AddAdminFlags(c, env), cli.AddOutput(c, env)
	c.Flags().StringVar(&reason, "reason", "", "why this is necessary; kept permanently")
	c.Flags().BoolVar(&withoutNewer, "without-newer", false, "confirm that newer replicas on absent stores are lost for good")
	c.Flags().BoolVar(&accept, "i-accept-data-loss", false, "confirm that acknowledged writes may be lost")
	return c
}

// forceRequest returns the request without replica and epoch, which only the server knows. Its
// error lists everything that is wrong with the arguments.
func forceRequest(id, reason string, accept bool) (adminapi.ForceRequest, error) {
	n, err := strconv.ParseUint(id, 10, 64)
	var errs []error
	if id != allChains && (err != nil || n == 0) {
		errs = append(errs, fmt.Errorf("force: %q is not a chain number", id))
	}
	if strings.TrimSpace(reason) == "" {
		errs = append(errs, errors.New("force: --reason is required: it is kept permanently"))
	}
	if !accept {
		errs = append(errs, errors.New("force: a forced start may permanently lose acknowledged writes, including revocations of keys; "+
			"confirm with --i-accept-data-loss"))
	}
	return adminapi.ForceRequest{Chain: chain.ChainID(n), Reason: reason, AcceptDataLoss: accept}, errors.Join(errs...)
}

// force sends the request with the chain's current epoch. If the chain changes meanwhile, the
// server refuses it.
func force(ctx context.Context, out *cli.Output, cl adminapi.Client, in adminapi.ForceRequest, replica string) error {
	st, err := adminapi.OpStatus.Call(ctx, cl, nil)
	if err != nil {
		return err
	}
	c, err := findChain(st, in.Chain)
	if err != nil {
		return err
	}
	if status.IsPosition(*c) {
		return &adminapi.Refusal{Reason: fmt.Sprintf("chain %d is a position of coding group %d, which cannot be forced: it is rebuilt once enough other positions work", c.ID, c.Group)}
	}
	if in.Replica, err = findReplica(c, replica); err != nil {
		return err
	}
	in.Epoch = c.Epoch
	res, err := adminapi.OpForce.Call(ctx, cl, in)
	if err != nil {
		return err
	}
	text := fmt.Sprintf("chain %d restarts from %s after epoch %s\nrecorded: %s\n", in.Chain, in.Replica, in.Epoch, res.Recorded)
	if c.Kind != chain.KindData.String() && c.Kind != chain.KindCoded.String() {
		text += forceWarning
	}
	return out.Print(res, text)
}

// forceAll forces each chain that is down from its newest replica on a store. It continues after a refusal.
func forceAll(ctx context.Context, flags *cli.AdminFlags, out *cli.Output, in adminapi.ForceRequest, name string) error {
	var st adminapi.Status
	err := flags.Call(ctx, func(ctx context.Context, cl adminapi.Client) (err error) {
		st, err = adminapi.OpStatus.Call(ctx, cl, nil)
		return err
	})
	if err != nil {
		return err
	}
	store, err := cli.ResolveStore(st, name)
	if err != nil {
		return err
	}
	requests := forceRequestsFor(st, in, store.ID)
	if len(requests) == 0 {
		return fmt.Errorf("force: no chain that is down has a replica on store %.8s", store.ID)
	}
	forced := []adminapi.ForceResponse{}
	var failures []string
	for _, in := range requests {
		var res adminapi.ForceResponse
		err := flags.Call(ctx, func(ctx context.Context, cl adminapi.Client) (err error) {
			res, err = adminapi.OpForce.Call(ctx, cl, in)
			return err
		})
		if err != nil {
			failures = append(failures, fmt.Sprintf("chain %d: %v", in.Chain, err))
			continue
		}
		forced = append(forced, res)
	}
	text := fmt.Sprintf("forced %s to restart from store %.8s\nIf one has the system tablet, %s.\n", phrase.CountOf(len(forced), "chain"), store.ID, status.RevocationWarning)
	return errors.Join(out.Print(forced, text), phrase.ListError("some chains were not forced", failures))
}

// forceRequestsFor completes in for each chain that is down and has a replica on the store.
func forceRequestsFor(st adminapi.Status, in adminapi.ForceRequest, store string) (requests []adminapi.ForceRequest) {
	isOnStore := func(r adminapi.Replica) bool { return r.Store.String() == store }
	for _, c := range st.Trouble {
		known := c.Known()
		if i := slices.IndexFunc(known, isOnStore); i >= 0 && c.Down && !status.IsPosition(c) {
			in.Chain, in.Epoch, in.Replica = c.ID, c.Epoch, known[i]
			requests = append(requests, in)
		}
	}
	return requests
}

// findChain returns the status of a chain. The server lists only chains with a problem.
func findChain(st adminapi.Status, id chain.ChainID) (*adminapi.Chain, error) {
	for i := range st.Trouble {
		if st.Trouble[i].ID == id {
			return &st.Trouble[i], nil
		}
	}
	return nil, &adminapi.Refusal{Reason: fmt.Sprintf("chain %d is healthy, or does not exist", id)}
}

// findReplica returns the replica with the given id, in which the id of the store may be
// abbreviated to 8 or more digits.
func findReplica(c *adminapi.Chain, text string) (adminapi.Replica, error) {
	store, inc, ok := strings.Cut(text, "/")
	var found []adminapi.Replica
	var names []string
	for _, r := range c.Known() {
		names = append(names, r.String())
		if ok && len(store) >= 8 && strings.HasPrefix(r.Store.String(), store) && inc == fmt.Sprint(r.Incarnation) {
			found = append(found, r)
		}
	}
	switch len(found) {
	case 1:
		return found[0], nil
	case 0:
		return adminapi.Replica{}, cli.Usage(fmt.Errorf("force: chain %d has no replica %q (STORE/INCARNATION); it has %s",
			c.ID, text, strings.Join(names, ", ")))
	}
	return adminapi.Replica{}, cli.Usage(fmt.Errorf("force: %q matches several replicas of chain %d: give the full id", text, c.ID))
}
