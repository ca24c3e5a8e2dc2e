package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"catena/cmd/internal/admin"
	"catena/master"
)

// This file has the commands that drain and remove stores and nodes.

const (
	drainHelp = "The masters copy each replica to another store before they delete it here, and move a voter away. Reads and writes\n" +
		"continue. If the disk or host is lost, they stop waiting for it and repair its chains at once. They refuse if fewer\n" +
		"stores than the factor would remain.\n\n" +
		"The command returns at once, and the cluster does the work. --wait follows it, and says when the hardware may go."
	removeHelp = "\n\nA removal is a drain, after which the masters take the stores out of the cluster for good, and their node deletes\n" +
		"their files. Until then, `catena plan revert` or `drain --cancel` undoes it. If fewer working hosts than the factor\n" +
		"would remain, finish a drain first, or use --accept-host-risk."
)

func storeDrainCommand(env environment) *cobra.Command {
	return intentCommand(env, admin.ActionDrain, storesSubject, &cobra.Command{
		Use: "drain STORE...", Short: "Move all data off stores, and keep them in the cluster", Args: wantArgs(1, anyNumber),
		Long: drainHelp + storeNameHelp,
	})
}

func storeRemoveCommand(env environment) *cobra.Command {
	return intentCommand(env, admin.ActionRemove, storesSubject, &cobra.Command{
		Use: "remove STORE...", Short: "Move all data off stores, then take them out of the cluster", Args: wantArgs(1, anyNumber),
		Long: drainHelp + removeHelp + storeNameHelp,
	})
}

func nodeDrainCommand(env environment) *cobra.Command {
	return intentCommand(env, admin.ActionDrain, nodeSubject, &cobra.Command{
		Use: "drain NODE", Short: "Move all data and the voter off a node, and keep it in the cluster", Args: wantArgs(1, 1),
		Long: drainHelp + nodeNameHelp,
	})
}

func nodeRemoveCommand(env environment) *cobra.Command {
	return intentCommand(env, admin.ActionRemove, nodeSubject, &cobra.Command{
		Use: "remove NODE", Short: "Move all data and the voter off a node, then take it out of the cluster", Args: wantArgs(1, 1),
		Long: drainHelp + removeHelp + nodeNameHelp,
	})
}

// intentCommand adds flags and RunE to c. The command drains or removes the subject that resolve returns for its arguments.
func intentCommand(env environment, action string, resolve func(admin.Status, []string) (subject, error), c *cobra.Command) *cobra.Command {
	f := addPlanFlags(c, env)
	f.addChangeFlags(c)
	var cancel, accept, acceptHostRisk bool
	addHostRiskFlag(c, &acceptHostRisk)
	if action == admin.ActionDrain {
		c.Flags().BoolVar(&cancel, "cancel", false, "end a drain or an unfinished removal, so that replicas return")
	} else {
		c.Flags().BoolVar(&accept, "i-accept-data-loss", false, "required if a store may have the only copies of writes that a forced start gave up")
	}
	c.RunE = func(c *cobra.Command, args []string) error {
		return f.run(c.Context(), func(_ context.Context, _ admin.Client, st admin.Status) (planChange, error) {
			s, err := resolve(st, args)
			if cancel {
				return s.change(st, admin.ActionCancel), err
			}
			change := s.change(st, action)
			if acceptHostRisk {
				change.command += " --accept-host-risk"
			}
			change.request.AcceptDataLoss, change.request.AcceptHostRisk = accept, acceptHostRisk
			return change, err
		})
	}
	return c
}

// subject is what a command drains or removes: some stores, or a node.
type subject struct {
	stores []admin.Store
	node   *admin.Node
}

func storesSubject(st admin.Status, names []string) (s subject, err error) {
	for _, name := range names {
		store, err := resolveStore(st, name)
		if err != nil {
			return subject{}, err
		}
		if !s.has(store) {
			s.stores = append(s.stores, store)
		}
	}
	return s, nil
}

func nodeSubject(st admin.Status, names []string) (subject, error) {
	n, err := resolveNode(st, names[0])
	return subject{node: &n}, err
}

// has reports whether a store belongs to the subject.
func (s subject) has(store admin.Store) bool {
	return s.node != nil && store.Node == s.node.ID || slices.ContainsFunc(s.stores, func(o admin.Store) bool { return o.ID == store.ID })
}

// hasIntent reports whether a part of the subject is drained or being removed.
func (s subject) hasIntent(st admin.Status) bool {
	return s.node != nil && s.node.Intent != "" || slices.ContainsFunc(st.Stores, func(o admin.Store) bool { return s.has(o) && o.Intent != "" })
}

// change returns the change that applies an action to the subject.
func (s subject) change(st admin.Status, action string) planChange {
	c := planChange{request: admin.PlanRequest{Action: action}, goal: planFinished}
	c.isLost = (s.node == nil || !s.node.Alive) && !slices.ContainsFunc(s.stores, func(o admin.Store) bool { return o.Serves() })
	var names []string
	noun, args := "store", ""
	for _, store := range s.stores {
		c.request.Stores = append(c.request.Stores, store.ID)
		names, args = append(names, storeName(st, store)), fmt.Sprintf("%s %.8s", args, store.ID)
	}
	if s.node != nil {
		c.request.Node = s.node.ID
		noun, names, args = "node", []string{nodeName(*s.node)}, fmt.Sprintf(" %.8s", s.node.ID)
	}
	for _, store := range st.Stores {
		switch {
		case !s.has(store) || action == admin.ActionCancel:
		case store.Serves():
			c.drainingStores = append(c.drainingStores, store.ID)
		case store.State != "replaced" && store.OnlyChains() > 0:
			c.neededStores = append(c.neededStores, store)
		}
	}
	name := noun + " " + strings.Join(names, ", ")
	switch action {
	case admin.ActionCancel:
		c.title, c.command = "using "+name+" again", "catena "+noun+" drain --cancel"+args
		if !s.hasIntent(st) {
			c.title = "cancelling nothing: " + name + " is not being drained or removed"
		}
	case admin.ActionDrain:
		c.title, c.command, c.goal = "draining "+name, "catena "+noun+" drain"+args, s.goal(st, false)
	case admin.ActionRemove:
		c.title, c.command, c.goal = "removing "+name, "catena "+noun+" remove"+args, s.goal(st, true)
	}
	return c
}

// errCancelled ends the wait for a drain or removal that was cancelled or reverted.
var errCancelled = errors.New("somebody has cancelled or reverted the change; the hardware is still in use")

// goal returns a goal that is reached once the subject is drained or, if remove is set, removed. before is the
// status before the change.
func (s subject) goal(before admin.Status, remove bool) goal {
	return func(st admin.Status) (outcome, error) {
		if s.node != nil {
			return nodeOutcome(*s.node, st, remove)
		}
		return s.storesOutcome(before, st, remove)
	}
}

func (s subject) storesOutcome(before, st admin.Status, remove bool) (out outcome, err error) {
	var undeleted []error
	for _, old := range s.stores {
		i := slices.IndexFunc(st.Stores, func(o admin.Store) bool { return o.ID == old.ID })
		name := "store " + storeName(before, old) // the node forgets the directory of a removed store
		switch {
		case i < 0:
			out.pending = name + " is unknown to the masters"
		case deletionPending(st, st.Stores[i]) != "":
			out.pending = deletionPending(st, st.Stores[i])
		case deletionProblem(st.Stores[i]) != "":
			undeleted = append(undeleted, fmt.Errorf("%s %s", name, deletionProblem(st.Stores[i])))
		case st.Stores[i].Removed:
			out.result += fmt.Sprintf("%s is removed: %s\n", name, unplugAdvice(st, old))
			if !old.Serves() { // its node cannot tell a deleted store from one on an unmounted disk
				out.result += "  it was not in use, so its files may still exist: delete them before you give their disk away\n"
			}
		case st.Stores[i].Intent == "":
			return out, errCancelled
		case st.Stores[i].Drained && !remove:
			out.result += name + " " + drainedText(st, old)
		case out.pending == "":
			out.pending = fmt.Sprintf("store %.8s %s", old.ID, cmp.Or(storeNeededFor(st, st.Stores[i]), "is about to be removed"))
		}
	}
	if out.pending != "" {
		return out, nil
	}
	return out, errors.Join(undeleted...)
}

// deletionPending returns why to keep waiting for the deletion of a removed store, or "". A live node that has missed
// one status poll may answer the next.
func deletionPending(st admin.Status, s admin.Store) string {
	switch {
	case s.Deleting:
		return fmt.Sprintf("store %.8s is removed, but its node is still deleting its files", s.ID)
	case s.DeleteUnconfirmed && slices.ContainsFunc(st.Nodes, func(n admin.Node) bool { return n.ID == s.Node && n.Alive }):
		return fmt.Sprintf("store %.8s is removed, but its node has not confirmed that its files are deleted", s.ID)
	}
	return ""
}

// deletionProblem returns why the files of a removed store may still exist, as the end of a sentence, or "".
func deletionProblem(s admin.Store) string {
	const advice = "; the cluster no longer needs them, but delete them before you give their disk away"
	switch {
	case s.DeleteError != "":
		return "is removed, but its files were not deleted: " + s.DeleteError + advice
	case s.DeleteUnconfirmed:
		return "is removed, but its files may not be deleted, because its node does not respond" + advice
	}
	return ""
}

func nodeOutcome(old admin.Node, st admin.Status, remove bool) (out outcome, err error) {
	i := slices.IndexFunc(st.Nodes, func(n admin.Node) bool { return n.ID == old.ID })
	switch {
	case i < 0:
		out.result = removedNodeText(st, old)
	case st.Nodes[i].Intent == "":
		return out, errCancelled
	case st.Nodes[i].Drained && !remove:
		out.result = fmt.Sprintf("node %s is drained: %s\n  to take it out of the cluster: catena node remove %.8s\n", nodeName(old), switchOffAdvice(st, old), old.ID)
	default:
		out.pending = fmt.Sprintf("node %.8s %s", old.ID, cmp.Or(nodeNeededFor(st, st.Nodes[i]), "is about to be removed"))
	}
	return out, nil
}

func removedNodeText(st admin.Status, n admin.Node) string {
	n.Alive = false // it stops by itself
	text := fmt.Sprintf("node %s is removed: %s\n", nodeName(n), switchOffAdvice(st, n))
	if slices.ContainsFunc(st.Nodes, func(o admin.Node) bool { return o.ID != n.ID && o.Alive && o.Address == n.Address }) {
		return text // its service now runs the new node
	}
	return text + "  if it runs, it deletes its data and stops; disable its service\n"
}

// drainedText returns the lines that follow the name of a drained store.
func drainedText(st admin.Status, s admin.Store) string {
	text := fmt.Sprintf("is drained: %s\n  %s\n", unplugAdvice(st, s), removeAdvice(s.ID))
	if s.Serves() {
		text += "  until you remove it, it may get copies again if another store fails: check `catena store list` just before you unplug it\n"
	}
	return text
}

// removeAdvice returns the step that follows the drain of a store.
func removeAdvice(id string) string {
	return fmt.Sprintf("to take it out of the cluster: catena store remove %.8s", id)
}

// unplugAdvice returns advice on unplugging the disk of a drained or removed store. Other stores may share the disk. A store that is
// down reports no disk, so it may share any of its host.
func unplugAdvice(st admin.Status, s admin.Store) string {
	const unneeded = "its directory is no longer needed, but "
	var sharing, unknown []string
	for _, o := range st.Stores {
		switch {
		case o.ID == s.ID || o.State == "replaced" || o.Removed:
		case o.Host == s.Host && o.Path == s.Path && o.Serves() && !s.Serves():
			return fmt.Sprintf("its old disk is no longer needed, but keep the one that is at %s now, which has store %.8s", o.Path, o.ID)
		case o.Drained:
		case !hasKnownDisk(o) && o.Host == s.Host:
			unknown = append(unknown, cmp.Or(o.Path, fmt.Sprintf("%.8s", o.ID)))
		case hasKnownDisk(o) && hasKnownDisk(s) && o.Machine() == s.Machine() && wholeDisk(o.Space) == wholeDisk(s.Space):
			sharing = append(sharing, o.Path)
		}
	}
	switch {
	case len(sharing) > 0:
		return unneeded + "keep its disk, which also has " + shortList(sharing)
	case !hasKnownDisk(s):
		return unneeded + "the server cannot tell which disk it is on: before you unplug or erase a disk, " +
			"check that it has no other store, also of another cluster"
	case len(unknown) > 0:
		return unneeded + "the server cannot tell whether its disk also has " + shortList(unknown) + ": check that before you unplug it"
	}
	return "it is safe to unplug its disk"
}

func hasKnownDisk(s admin.Store) bool { return s.Space != nil && s.Space.Device != "" }

// switchOffAdvice returns advice on switching off the host of a drained or removed node. Other nodes may share the host.
func switchOffAdvice(st admin.Status, n admin.Node) string {
	text := "it is safe to switch off its host"
	other := slices.IndexFunc(st.Nodes, func(o admin.Node) bool { return o.ID != n.ID && o.Host == n.Host && o.Alive && !o.Drained })
	hasStores := slices.ContainsFunc(st.Stores, func(s admin.Store) bool { return s.Node == n.ID && s.Serves() })
	switch {
	case n.Alive && hasStores && (isDegraded(st) || st.Unwritable > 0):
		text = fmt.Sprintf("keep it running while chains lack copies or accept no writes; `catena node drain --cancel %.8s` lets them use it", n.ID)
	case other >= 0:
		text = fmt.Sprintf("it is no longer needed, but keep its host, which also runs node %.8s", st.Nodes[other].ID)
	case hostRisk(st) != "":
		text = fmt.Sprintf("it holds no replicas, but %s; see `catena status`", hostRisk(st))
	}
	if n.Alive && slices.Contains(n.Roles, "s3api") {
		text += "; it still serves S3, so first send its clients elsewhere"
	}
	return text
}

// storeNeededFor returns why the cluster still needs a store, as the end of a sentence, or "" if it does not.
func storeNeededFor(st admin.Status, s admin.Store) string {
	switch {
	case st.Leader == "" || !knowsChains(st):
		return "waits for a leader of the masters"
	case s.Replicas > 0:
		return "still has " + countOf(s.Replicas, "replica")
	case s.NeededShards > 0:
		return "is still needed to read " + countOf(s.NeededShards, "coding group")
	case s.OnlyCopy > 0:
		return "still has the only copy of " + countOf(s.OnlyCopy, "chain")
	case hasVoter(st, s):
		return "still has a voter"
	case s.Leftover > 0 && st.Below > 0: // what is left on it may be the only copy of a chunk
		return "is kept while " + missingCopies(st)
	case s.Leftover > 0 && s.Serves():
		return "still has to delete " + countOf(s.Leftover, "moved replica")
	case st.VotersReady < st.VotersWanted:
		return "waits until all voters are ready"
	}
	return ""
}

// nodeNeededFor is like storeNeededFor, but for a node.
func nodeNeededFor(st admin.Status, n admin.Node) string {
	if replicas, _ := nodeLoad(st, n); replicas > 0 {
		return "still has " + countOf(replicas, "replica")
	}
	if n.Voter {
		return "still has a voter"
	}
	for _, s := range storesOfNode(st, n) {
		if why := storeNeededFor(st, s); why != "" {
			return why
		}
	}
	return storeNeededFor(st, admin.Store{}) // the reasons that concern the whole cluster
}

// hasVoter reports whether a voter in the directory of a store votes, or may return.
func hasVoter(st admin.Status, s admin.Store) bool {
	return slices.ContainsFunc(st.Masters, func(m admin.Master) bool {
		return m.Store == s.ID && m.Role != master.RoleSpare && m.Role != master.RoleDead
	})
}
