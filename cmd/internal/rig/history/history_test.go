package history

import (
	"math"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
	"github.com/stretchr/testify/require"
)

// The checker must reject wrong histories.
func TestCheckerRejectsWrongHistories(t *testing.T) {
	put := func(v uint64) Call { return Call{Do: Put, Value: v} }
	get := Call{Do: Get}
	saw := func(v uint64) Result { return Result{Seen: Registers{v}} }
	op := func(from int64, c Call, r Result, to int64) porcupine.Operation {
		if r.Out == Unknown {
			to = math.MaxInt64
		}
		return porcupine.Operation{Input: c, Call: from, Output: r, Return: to}
	}
	for name, c := range map[string]struct {
		ops   []porcupine.Operation
		wrong bool
	}{
		"read of what was written": {ops: []porcupine.Operation{op(1, put(1), Result{}, 2), op(3, get, saw(1), 4)}},
		"acknowledged write lost":  {ops: []porcupine.Operation{op(1, put(1), Result{}, 2), op(3, get, Result{Out: Missing}, 4)}, wrong: true},
		"stale read": {ops: []porcupine.Operation{
			op(1, put(1), Result{}, 2), op(3, put(2), Result{}, 4), op(5, get, saw(1), 6)}, wrong: true},
		"read goes back": {ops: []porcupine.Operation{
			op(1, put(1), Result{}, 2), op(3, put(2), Result{Out: Unknown}, 0), op(4, get, saw(2), 5), op(6, get, saw(1), 7)}, wrong: true},
		"unknown write takes effect late": {ops: []porcupine.Operation{
			op(1, put(1), Result{}, 2), op(3, put(2), Result{Out: Unknown}, 0), op(4, get, saw(1), 5), op(6, get, saw(2), 7)}},
		"two puts if absent succeed": {ops: []porcupine.Operation{
			op(1, Call{Do: PutAbsent, Value: 1}, Result{}, 4), op(2, Call{Do: PutAbsent, Value: 2}, Result{}, 3)}, wrong: true},
		"put if match of an old value": {ops: []porcupine.Operation{
			op(1, put(1), Result{}, 2), op(3, put(2), Result{}, 4), op(5, Call{Do: PutMatch, Value: 3, Match: 1}, Result{}, 6)}, wrong: true},
		"refused put took effect": {ops: []porcupine.Operation{
			op(1, put(1), Result{}, 2), op(3, Call{Do: PutAbsent, Value: 2}, Result{Out: Refused}, 4), op(5, get, saw(2), 6)}, wrong: true},
		"delete of a missing object reports that it existed": {ops: []porcupine.Operation{op(1, Call{Do: Delete}, Result{Existed: true}, 2)}, wrong: true},
		"quiet delete of a missing object":                   {ops: []porcupine.Operation{op(1, Call{Do: DeleteQuiet}, Result{}, 2)}},
		"object returns after a quiet delete": {ops: []porcupine.Operation{
			op(1, put(1), Result{}, 2), op(3, Call{Do: DeleteQuiet}, Result{}, 4), op(5, get, saw(1), 6)}, wrong: true},
		"list is not atomic": {ops: []porcupine.Operation{
			op(1, put(1), Result{}, 2), op(3, Call{Do: Put, Key: 1, Value: 2}, Result{}, 4),
			op(5, Call{Do: List}, Result{Seen: Registers{0, 2}}, 6)}, wrong: true},
	} {
		t.Run(name, func(t *testing.T) {
			h := &Group{Prefix: name, ops: c.ops}
			if err := h.Check(time.Minute); c.wrong {
				require.ErrorIs(t, err, ErrNotLinearizable)
			} else {
				require.NoError(t, err)
			}
		})
	}
}
