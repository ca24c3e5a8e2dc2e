package standby

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/replicate/waiting"
)

// The name of a target's item has a digest, which FuzzCatalog cannot guess.
func FuzzACatalogHasATargetUnderOneName(f *testing.F) {
	f.Add([]byte(`{"replication":{"bucket":"data","to":"https://copy.test/data"},"paused":true,"buckets":{"data":{"created":1}}}`))
	f.Add([]byte(`{"events":{"name":"hook","kind":"webhook"},"buckets":{"data":{"created":1,"rules":[{"arn":"a","events":["e"]}]}}}`))
	f.Add([]byte(`{"events":{},"replication":{}}`))
	f.Fuzz(func(t *testing.T, item []byte) {
		var target waiting.Target
		isValid := json.Unmarshal(item, &target) == nil && target.Name() != ""
		var found problems
		c := catalog{targetItem + digestOf([]byte(target.Name())): item, targetItem + "other": item}.decode(&found)
		require.Equal(t, 2, len(found)+len(c.targets), "an item is either taken or reported")
		require.Equal(t, isValid, len(c.targets) == 1)
		require.NotEmpty(t, found)
	})
}
