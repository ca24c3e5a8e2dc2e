package disklife

import (
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain/longtest"
)

// scripted returns a life whose steps the test chooses. The seed still chooses the files, the faults and the disks that a check takes away.
func scripted(t *testing.T) *life {
	longtest.Skip(t)
	return newLife(t, max(*firstSeed, 1))
}

func TestOneDiskToTwelveAndBack(t *testing.T) {
	l := scripted(t)
	l.begin(hdd(1024))
	for n := 2; n <= 12; n++ {
		l.add(hdd(pick(l, []int64{smallestMiB, 896, 1024})), n <= 4 || n%4 == 0)
		l.finishStep()
		if n%4 == 0 {
			l.checkSurvives()
			l.settle()
		}
	}
	survived, _ := l.claimedLosses()
	require.Equal(t, 2, survived)
	require.Greater(t, l.status().Usable.Code.Width(), 4, "twelve disks call for a wide code")
	l.checkFits()
	l.settle()
	for len(l.disks) > 1 {
		require.True(t, l.remove(l.disks[len(l.disks)-1]), "the first disk had room for all files")
		l.finishStep()
		if len(l.disks) == 3 {
			l.checkSurvives()
			l.settle()
		}
	}
	require.Nil(t, l.status().Coding, "one disk has no code")
	l.checkFits()
}

// The test writes 36 GiB.
func TestRoomOnLargeDisks(t *testing.T) {
	l := scripted(t)
	l.begin(hdd(8<<10), hdd(9<<10), hdd(10<<10), hdd(12<<10))
	l.finishStep()
	room, isClaimed := l.claimedRoom()
	require.True(t, isClaimed)
	l.fillAndCompare(room)
}

func TestFirstStartWithOneSmallDisk(t *testing.T) {
	scripted(t).begin(hdd(2<<10), hdd(8<<10), hdd(8<<10), hdd(8<<10), hdd(8<<10), hdd(8<<10))
}

func TestFirstStartWithAForgottenMount(t *testing.T) {
	l := scripted(t)
	l.forgetsMount = true
	l.begin(hdd(768), hdd(768), hdd(768), hdd(768))
}

func TestSmallSSDBesideHardDisks(t *testing.T) {
	l := scripted(t)
	l.begin(ssd(smallestMiB), hdd(1536), hdd(1536), hdd(1536))
	l.finishStep()
	l.checkFits()
}

func TestReplacementThatIsTooSmall(t *testing.T) {
	l := scripted(t)
	l.begin(hdd(1280), hdd(1280), hdd(1280), hdd(1280))
	l.fill(70)
	l.swap(l.disks[3], hdd(smallestMiB))
	o := l.settle()
	require.NotNil(t, o)
	require.Equal(t, "disk_too_small", o.Kind)
	l.finishStep()
	l.checkSurvives()
}
