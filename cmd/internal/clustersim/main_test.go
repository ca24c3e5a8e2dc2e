package clustersim

import (
	"testing"

	"catena/chain/longtest"
)

func TestMain(m *testing.M) {
	longtest.Sample("TestSteadyStateAndRestart", "TestPowerCuts", "TestDiskIsAwayAndReturns", "TestFailoverTimes", "TestHostsJoinUnderLoad",
		"TestTheFirstHostIsRemovedUnderLoad", "TestAddedDiskTakesItsShare", "TestVoterOfLostHostIsReplaced", "TestBelowMinAck",
		"TestChainsServeWhileAllMastersAreDown", "TestScrubRepairsEachStoreInTurn", "TestTwoOfSixDisksFailAndAreReplaced", "TestTrial")
	m.Run()
}
