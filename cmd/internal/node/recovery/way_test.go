package recovery

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTheGentlestWayIsChosen(t *testing.T) {
	working := func(f RunningFacts) *RunningFacts {
		f.HasLeader, f.KnowsChains = true, true
		return &f
	}
	for name, c := range map[string]struct {
		facts Facts
		want  Way
	}{
		"all is well":             {Facts{Running: working(RunningFacts{})}, Nothing},
		"chains are down":         {Facts{Running: working(RunningFacts{RestartableChains: 1, OtherDownChains: 1})}, RestartChains},
		"their fate is unknown":   {Facts{Running: working(RunningFacts{OtherDownChains: 1})}, Unknown},
		"just started":            {Facts{Running: &RunningFacts{HasLeader: true}}, Unknown},
		"no leader":               {Facts{Running: &RunningFacts{KnowsChains: true}}, StopServer},
		"a restore waits":         {Facts{Running: &RunningFacts{IsRestoring: true, AwaitedStores: 1}}, GiveUpAwaited},
		"a restore works":         {Facts{Running: &RunningFacts{IsRestoring: true}}, Unknown},
		"found after a recovery":  {Facts{HasFoundDisks: true, Running: working(RunningFacts{})}, Heal},
		"found before a recovery": {Facts{HasFoundDisks: true, Running: working(RunningFacts{RestartableChains: 1})}, ReturnDisk},
		"a backup":                {Facts{HasBackup: true}, RestoreBackup},

		"it can start":                 {Facts{Stopped: StoppedFacts{CanStart: true}}, Nothing},
		"it cannot":                    {Facts{}, NewHistory},
		"a backup on a new host":       {Facts{Stopped: StoppedFacts{CanStart: true, IsOlderCopy: true}}, NewHistory},
		"a repair precedes a salvage":  {Facts{Stopped: StoppedFacts{RepairableStores: 1, IncompleteStores: 1}}, RepairStore},
		"the others have everything":   {Facts{Stopped: StoppedFacts{IncompleteStores: 1, CanStart: true}}, Nothing},
		"they do not":                  {Facts{Stopped: StoppedFacts{IncompleteStores: 1, CanStart: true, ChainsNeedHelp: true}}, Salvage},
		"identities with spares":       {Facts{Stopped: StoppedFacts{DamagedIdentities: 2, AreCurrent: true}}, RepairIdentity},
		"an outvoted identity":         {Facts{Stopped: StoppedFacts{DamagedIdentities: 1, CanStart: true}}, RepairIdentity},
		"identities of unknown age":    {Facts{Stopped: StoppedFacts{DamagedIdentities: 2}}, NewHistory},
		"a last copy of unknown age":   {Facts{Stopped: StoppedFacts{DamagedIdentities: 1, CanStart: true, HasOlderChains: true, ChainsNeedHelp: true}}, NewHistory},
		"identities of an older state": {Facts{Stopped: StoppedFacts{DamagedIdentities: 1, AreCurrent: true, IsBehind: true}}, NewHistory},
	} {
		require.Equal(t, c.want, Choose(c.facts), name)
	}
}
