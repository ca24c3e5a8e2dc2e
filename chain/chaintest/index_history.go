package chaintest

import (
	"fmt"
	"time"

	"github.com/anishathalye/porcupine"
)

// This file checks that the complete history is linearizable, key by key, against a register.

type registerState struct {
	exists bool
	value  uint64
}

type registerOutput struct {
	answer
	unknown bool
}

var registerModel = porcupine.Model{
	Init: func() any { return registerState{} },
	Step: func(state, input, output any) (bool, any) {
		s, cmd, out := state.(registerState), input.(command), output.(registerOutput)
		switch cmd.kind {
		case opRead:
			return out.exists == s.exists && (!s.exists || out.value == s.value), s
		case opPut:
			return true, registerState{true, cmd.value}
		case opPutAbsent:
			if !s.exists {
				return out.unknown || out.ok, registerState{true, cmd.value}
			}
			return out.unknown || !out.ok && out.value == s.value, s
		default:
			return out.unknown || out.ok == s.exists, registerState{}
		}
	},
	Equal: func(a, b any) bool { return a == b },
}

// linearizable checks every key's history. An undecided check is a failure.
func (c *indexChain) linearizable() error {
	byKey := make([][]porcupine.Operation, c.opt.Keys)
	for _, k := range c.calls {
		if k.noEffect && c.checks.applied[k.cmd.op] != 0 {
			return fmt.Errorf("op %d was applied, although every attempt was refused", k.cmd.op)
		}
		if !k.done && c.checks.applied[k.cmd.op] == 0 {
			continue // it had no visible effect and never will
		}
		op := porcupine.Operation{
			ClientId: k.client, Input: k.cmd, Call: int64(k.began),
			Output: registerOutput{k.out, !k.done}, Return: int64(k.ended),
		}
		if !k.done {
			// The operation committed, but its client got no answer. It took effect when the tail
			// applied it. If only its start were known, a dozen such puts that committed together
			// would have too many possible orders to check.
			op.Call = int64(c.checks.applied[k.cmd.op])
			op.Return = op.Call
			// The client continues after it has given up, so the checker must treat this operation
			// as another client's.
			op.ClientId = 1000 + int(k.cmd.op)
		}
		byKey[k.cmd.key] = append(byKey[k.cmd.key], op)
	}
	for key, ops := range byKey {
		switch porcupine.CheckOperationsTimeout(registerModel, ops, 10*time.Second) {
		case porcupine.Illegal:
			return fmt.Errorf("the history of key %d is not linearizable", key)
		case porcupine.Unknown:
			return fmt.Errorf("the check of the history of key %d timed out", key)
		}
	}
	return nil
}
