package state

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"catena/chain"
)

// entryVersion is the version of the encoding of log entries.
const entryVersion = 1

// MaxEntry is the maximum size of a log entry in bytes, MaxCommands the maximum number of commands
// in it.
const (
	MaxEntry    = 4 << 20
	MaxCommands = 1024
)

// ErrUnknownCommand is returned for a log entry that this release does not know. A voter stops
// there, because its state would otherwise differ from that of the others.
var ErrUnknownCommand = errors.New("state: unknown command, written by a newer release")

// entry is the content of a log entry. The commands are applied in order, each completely or not
// at all. A batch costs only one sync.
type entry struct {
	Version  int       `json:"v"`
	Commands []Command `json:"commands"`
}

// Command is a change of the state. Exactly one of the pointers is set.
type Command struct {
	// Op identifies the command when it is retried. It is never zero.
	Op chain.OpID `json:"op"`

	Init     *Init          `json:"init,omitempty"`
	AddStore *AddStore      `json:"add_store,omitempty"`
	SetStore *SetStoreState `json:"set_store,omitempty"`
	Replace  *ReplaceStore  `json:"replace_store,omitempty"`
	Change   *ChangeChain   `json:"change_chain,omitempty"`
	Factor   *SetFactor     `json:"set_factor,omitempty"`
	Feature  *SetFeature    `json:"set_feature,omitempty"`
	Started  *MarkStarted   `json:"mark_started,omitempty"`
	// Unneeded and Discard need chain.FeatureDiscard. They change no configuration, and so do not
	// start a new epoch.
	Unneeded *MarkUnneeded `json:"mark_unneeded,omitempty"`
	Discard  *FormerMember `json:"discard_former,omitempty"`

	Domain *SetDomain `json:"set_domain,omitempty"`
	// Node and Chains need chain.FeatureNodes.
	Node   *chain.Node   `json:"set_node,omitempty"`
	Chains *CreateChains `json:"create_chains,omitempty"`

	// These need chain.FeatureGrowth.
	Intent      *SetIntent     `json:"set_intent,omitempty"`
	Pause       *bool          `json:"pause,omitempty"`
	RemoveStore *chain.StoreID `json:"remove_store,omitempty"`
	RemoveNode  *chain.NodeID  `json:"remove_node,omitempty"`
	AddChains   *AddChains     `json:"add_chains,omitempty"`
	HandBack    *AskHandBack   `json:"hand_back,omitempty"`

	// These need chain.FeatureSplit.
	BeginSplit  *BeginSplit  `json:"begin_split,omitempty"`
	FinishSplit *FinishSplit `json:"finish_split,omitempty"`

	// These need chain.FeatureCoding.
	Coding    *SetCoding `json:"set_coding,omitempty"`
	AddGroups *AddGroups `json:"add_groups,omitempty"`

	// These need chain.FeatureRepair.
	Repair   *SetRepair   `json:"set_repair,omitempty"`
	Maintain *Maintenance `json:"maintain,omitempty"`

	// Trust needs chain.FeatureSecrets.
	Trust *ChangeTrust `json:"change_trust,omitempty"`

	// These need chain.FeatureRecovery.
	GiveUp  *GiveUp        `json:"give_up,omitempty"`
	Release *ReleaseLosses `json:"release_losses,omitempty"`

	// Choice needs chain.FeatureCapacity.
	Choice *CodeChoice `json:"choose_code,omitempty"`

	// These need chain.FeatureLayouts.
	Layout *SetLayout  `json:"set_layout,omitempty"`
	Retire *RetireCode `json:"retire_code,omitempty"`
}

// NewStore describes a store that is added to the cluster.
type NewStore struct {
	ID          chain.StoreID `json:"id"`
	Domain      [4]string     `json:"domain"`
	Incarnation uint64        `json:"incarnation"`
	// Node is zero without a network. It needs chain.FeatureNodes.
	Node chain.NodeID `json:"node,omitzero"`
	// Class is chain.ClassSSD or empty. The planner ignores it below chain.FeatureGrowth.
	Class string `json:"class,omitempty"`
}

// Init creates the cluster with its stores, tablets and chains. It is refused if the cluster
// exists. Without stores, it leaves the chains to CreateChains.
type Init struct {
	Cluster chain.ClusterID `json:"cluster"`
	Stores  []NewStore      `json:"stores"`
	// Tablets is the number of tablets without the system tablet.
	Tablets    int `json:"tablets"`
	DataChains int `json:"data_chains"`
	// Factor is the replication factor. 0 means min(FactorFor(Code), number of stores), and from chain.FeatureRepair on lets it grow to 3.
	Factor uint8 `json:"factor"`
	// Feature is the initial feature level.
	Feature uint32 `json:"feature"`
	// Code, if set, makes coded storage the default. Stores must then be enough for it.
	Code chain.Code `json:"code,omitzero"`
	// IsStandard goes with Code, and Wish takes its place. They are as in chain.Coding.
	IsStandard bool           `json:"standard,omitempty"`
	Wish       chain.CodeWish `json:"wish,omitzero"`
	// SSDs needs chain.FeatureLayouts.
	SSDs chain.SSDUse `json:"ssds,omitempty"`
}

// AddStore adds a store.
type AddStore struct {
	Store NewStore `json:"store"`
}

// SetStoreState marks a store as live or failed.
type SetStoreState struct {
	ID     chain.StoreID    `json:"id"`
	Expect chain.StoreState `json:"expect"`
	State  chain.StoreState `json:"state"`
	// Broken reports whether the failure was an I/O error. Everything on the store then becomes
	// suspect.
	Broken bool `json:"broken,omitempty"`
	// Incarnation is the incarnation of a store that returns.
	Incarnation uint64 `json:"incarnation,omitempty"`
	Reason      string `json:"reason,omitempty"`
}

// SetDomain changes the failure domain and the class of a store, because its disk or its host was moved or renamed.
type SetDomain struct {
	ID     chain.StoreID `json:"id"`
	Domain [4]string     `json:"domain"`
	// Node, unless it is zero, is the store's node. It needs chain.FeatureNodes.
	Node chain.NodeID `json:"node,omitzero"`
	// Class needs chain.FeatureGrowth.
	Class string `json:"class,omitempty"`
}

// ReplaceStore replaces a failed store permanently with a new one.
type ReplaceStore struct {
	Old   chain.StoreID `json:"old"`
	Store NewStore      `json:"store"`
}

// SetFactor changes the replication factor. The chains follow one by one.
type SetFactor struct {
	Expect uint8 `json:"expect"`
	Factor uint8 `json:"factor"`
	// Automatic is set if no operator has asked for the change. It needs State.FactorGrows.
	Automatic bool `json:"automatic,omitempty"`
}

// SetFeature raises the feature level. It cannot be lowered.
type SetFeature struct {
	Level uint32 `json:"level"`
	// Without are nodes that are gone for good, so that their releases do not matter. It needs a Level of chain.FeatureGrowth.
	Without []chain.NodeID `json:"without,omitempty"`
}

// FormerMember identifies a former member that its chain does not need.
type FormerMember struct {
	Chain chain.ChainID `json:"chain"`
	// Expect is the epoch in which the chain did not need it.
	Expect  chain.Epoch     `json:"expect"`
	Replica chain.ReplicaID `json:"replica"`
	// MakeRoom is set if the chain lacks a member, for which the replica takes the space. It needs
	// chain.FeatureServed.
	MakeRoom bool `json:"make_room,omitempty"`
}

// MarkUnneeded records since when a former member has not been needed, in milliseconds of the
// wall clock.
type MarkUnneeded struct {
	FormerMember
	SinceMs int64 `json:"since_ms"`
}

// ChangeKind is the kind of a configuration change.
type ChangeKind string

// The kinds of configuration changes. Each change starts exactly one new epoch.
const (
	// ChangeRemove removes serving members. The order of the others does not change.
	ChangeRemove ChangeKind = "remove"
	// ChangeJoin adds one joiner.
	ChangeJoin ChangeKind = "join"
	// ChangeDrop removes the joiner.
	ChangeDrop ChangeKind = "drop"
	// ChangePromote makes the joiner the tail. It is valid only in the epoch in which the
	// joiner was reported in sync.
	ChangePromote ChangeKind = "promote"
	// ChangeSettle marks a serving member as settled.
	ChangeSettle ChangeKind = "settle"
	// ChangeRestart restarts a dead chain with one member of the recoverable set.
	ChangeRestart ChangeKind = "restart"
	// ChangeRotate makes the tail the head, so that another member serves reads and fills joiners. It
	// needs chain.FeatureRotate.
	ChangeRotate ChangeKind = "rotate"
	// ChangeDamage records whether a member has damaged rows. It needs chain.FeatureDamage.
	ChangeDamage ChangeKind = "damage"
	// ChangeNarrow makes the only member the whole recoverable set, so that it serves reads below min_ack. It needs
	// chain.FeatureRecovery.
	ChangeNarrow ChangeKind = "narrow"
	// ChangeResize sets factor and min_ack.
	ChangeResize ChangeKind = "resize"
	// ChangeForce restarts a chain with a replica that may lack acknowledged writes. An
	// operator has ordered it, and it is recorded permanently.
	ChangeForce ChangeKind = "force"
	// ChangeRebuild restarts a position of a coding group with an empty member or, from chain.FeatureRepair on, a former one.
	// It also starts a new epoch at the other positions.
	ChangeRebuild ChangeKind = "rebuild"
)

// ChangeChain replaces the configuration of a chain with the next one.
type ChangeChain struct {
	Chain chain.ChainID `json:"chain"`
	// Expect is the chain's current epoch. The change is refused in any other epoch.
	Expect chain.Epoch `json:"expect"`
	Kind   ChangeKind  `json:"kind"`
	// Replicas are the replicas to change. Only ChangeRemove can have several.
	Replicas []chain.ReplicaID `json:"replicas,omitempty"`
	// Reported is the epoch of the report that justifies ChangePromote or ChangeSettle.
	Reported chain.Epoch `json:"reported,omitzero"`
	// Void marks the rows of the removed replicas as unusable.
	Void bool `json:"void,omitempty"`
	// Damaged is used by ChangeDamage.
	Damaged bool `json:"damaged,omitempty"`
	// Choice is set if the removal or rotation was not caused by a failure. For a rotation, it needs chain.FeatureSplit.
	Choice bool `json:"choice,omitempty"`
	// Leaver makes a ChangeJoin the start of a move. It needs chain.FeatureGrowth.
	Leaver Leaver `json:"leaver,omitzero"`
	// Evicts is set if the replica leaves because of a dispute. It is only for the driver, and not in the log.
	Evicts bool `json:"-"`
	// Standby is set if the joiner is temporary: the chain needs it only while members are absent or cut off. It is not in the log
	// either. The name has nothing to do with a standby site.
	Standby bool `json:"-"`
	// Factor and MinAck are used by ChangeResize.
	Factor uint8 `json:"factor,omitempty"`
	MinAck uint8 `json:"min_ack,omitempty"`
	// Reason explains the change to operators.
	Reason string `json:"reason,omitempty"`
}

// Encode encodes commands as a log entry.
func Encode(cmds []Command) ([]byte, error) {
	if len(cmds) == 0 || len(cmds) > MaxCommands {
		return nil, fmt.Errorf("state: %d commands in a log entry, want 1 to %d", len(cmds), MaxCommands)
	}
	for i := range cmds {
		if err := cmds[i].validate(); err != nil {
			return nil, err
		}
	}
	b, err := json.Marshal(entry{Version: entryVersion, Commands: cmds})
	if err == nil && len(b) > MaxEntry {
		err = fmt.Errorf("state: log entry of %d bytes, want at most %d", len(b), MaxEntry)
	}
	return b, err
}

// Decode decodes a log entry. It returns ErrUnknownCommand if any part of it is unknown.
func Decode(b []byte) ([]Command, error) {
	unknown := func(err error) ([]Command, error) { return nil, fmt.Errorf("%w: %w", ErrUnknownCommand, err) }
	if len(b) > MaxEntry {
		return unknown(fmt.Errorf("%d bytes", len(b)))
	}
	var e entry
	if err := strict(b, &e); err != nil {
		return unknown(err)
	}
	if e.Version != entryVersion || len(e.Commands) == 0 || len(e.Commands) > MaxCommands {
		return unknown(fmt.Errorf("version %d, %d commands", e.Version, len(e.Commands)))
	}
	for i := range e.Commands {
		if err := e.Commands[i].validate(); err != nil {
			return unknown(err)
		}
	}
	return e.Commands, nil
}

// strict decodes a single JSON value into v. Unknown fields and trailing data are errors.
func strict(b []byte, v any) error {
	d := json.NewDecoder(bytes.NewReader(b))
	d.DisallowUnknownFields()
	if err := d.Decode(v); err != nil {
		return err
	}
	if _, err := d.Token(); err != io.EOF {
		return errors.New("more than one value")
	}
	return nil
}

func (c *Command) validate() error {
	if c.Op.IsZero() {
		return errors.New("state: command without op id")
	}
	n := 0
	for _, set := range []bool{
		c.Init != nil, c.AddStore != nil, c.SetStore != nil, c.Replace != nil, c.Change != nil, c.Factor != nil, c.Feature != nil,
		c.Unneeded != nil, c.Discard != nil, c.Domain != nil, c.Started != nil, c.Node != nil, c.Chains != nil,
		c.Intent != nil, c.Pause != nil, c.RemoveStore != nil, c.RemoveNode != nil, c.AddChains != nil, c.HandBack != nil,
		c.BeginSplit != nil, c.FinishSplit != nil, c.Coding != nil, c.AddGroups != nil, c.Repair != nil, c.Maintain != nil, c.Trust != nil,
		c.GiveUp != nil, c.Release != nil, c.Choice != nil, c.Layout != nil, c.Retire != nil,
	} {
		if set {
			n++
		}
	}
	if n != 1 {
		return fmt.Errorf("state: command with %d actions, want 1", n)
	}
	if c.Change != nil && !c.Change.Kind.known() {
		return fmt.Errorf("state: unknown change %q", c.Change.Kind)
	}
	if c.Trust != nil && !c.Trust.Kind.known() {
		return fmt.Errorf("state: unknown change of trust %q", c.Trust.Kind)
	}
	return nil
}

func (k ChangeKind) known() bool {
	switch k {
	case ChangeRemove, ChangeJoin, ChangeDrop, ChangePromote, ChangeSettle, ChangeRestart, ChangeRotate, ChangeDamage, ChangeNarrow, ChangeResize, ChangeForce, ChangeRebuild:
		return true
	}
	return false
}
