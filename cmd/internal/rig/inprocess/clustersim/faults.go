package clustersim

import (
	"fmt"
	"slices"
	"time"

	"catena/chain"
)

// fleetFault is a fault of a trial. It lasts until trial.repair.
type fleetFault struct {
	name string
	// inject reports whether the gateway must go on serving, provided that there is no other fault.
	inject func(*trial) (isMasked bool)
}

const mastersDown = "masters down"

var fleetFaults = []fleetFault{
	{"isolated host", (*trial).isolateHost},
	{"cut link", (*trial).cutLink},
	{"partition", (*trial).partition},
	{"lost replies", (*trial).loseReplies},
	{"flapping partition", (*trial).flap},
	{"resets", (*trial).resetConnections},
	{"damaged bytes", (*trial).damageBytes},
	{"kill", (*trial).killHost},
	{"power cut", (*trial).cutPower},
	{"blackout", (*trial).blackout},
	{"quick restarts", (*trial).restartQuickly},
	{mastersDown, (*trial).killMasters},
	{"new addresses", (*trial).moveHosts},
	{"failing disk", (*trial).failDisk},
	{"emptied disk", (*trial).emptyDisk},
	{"clock offset", (*trial).shiftClock},
}

// maxClockOffset is the largest error of a wall clock.
const maxClockOffset = 25 * time.Second

// repair ends all faults. What the partitions have held back arrives now.
func (t *trial) repair() {
	t.cfg.Log("%s: repair", clockTime(time.Now()))
	t.Net.Heal()
	if t.moved != nil && t.hasLostDisk {
		// The two may be the only voters left. Without a leader, only Serf would tell each where the other is.
		for i, c := range t.moved {
			c.Move(c.Node().Address, t.moved[1-i].Node().Address)
		}
	}
	for _, c := range t.Machines {
		c.SetClock(0)
		if c == t.failing {
			t.kill(c)
		}
	}
	for _, c := range t.shuffled(t.Machines) {
		t.boot(c)
		t.sleep(200 * time.Millisecond)
	}
}

func (t *trial) note(c *Cluster, what string, err error) {
	t.cfg.Log("  %s: %s", c.Node().Host, what)
	if err != nil {
		t.errs = append(t.errs, fmt.Errorf("%s: %s: %w", c.Node().Host, what, err))
	}
}

// kill ends the process of a machine, if it has one.
func (t *trial) kill(c *Cluster) {
	if c.proc != nil {
		t.note(c, "kill", c.Kill())
	}
}

// boot starts a process with clients, unless the machine has one.
func (t *trial) boot(c *Cluster) {
	if c.proc != nil {
		return
	}
	if t.note(c, "boot", c.Boot()); c.proc != nil {
		t.addClients(c.proc)
	}
}

func (t *trial) shuffled(machines []*Cluster) []*Cluster {
	out := slices.Clone(machines)
	t.rng.Shuffle(len(out), func(i, j int) { out[i], out[j] = out[j], out[i] })
	return out
}

// server returns a random machine with a store or a master.
func (t *trial) server() *Cluster { return pick(t.rng, t.Machines[:len(t.Machines)-1]) }

func (t *trial) cut(from, to []*Cluster) {
	hosts := func(machines []*Cluster) (names []string) {
		for _, c := range machines {
			names = append(names, c.Node().Host)
		}
		return names
	}
	t.cfg.Log("  cut from %v to %v", hosts(from), hosts(to))
	t.Cut(from, to)
}

// cutBetween cuts one direction between two groups, or both.
func (t *trial) cutBetween(a, b []*Cluster) {
	directions := 1 + t.rng.IntN(3)
	if directions&1 != 0 {
		t.cut(a, b)
	}
	if directions&2 != 0 {
		t.cut(b, a)
	}
}

func (t *trial) isolateHost() bool {
	t.cutBetween([]*Cluster{t.server()}, t.Machines)
	return true
}

// cutLink separates two stores. Unless one of them has the leader, the masters still reach both.
func (t *trial) cutLink() bool {
	s := t.shuffled(t.stores)
	t.cutBetween(s[:1], s[1:2])
	return true
}

// partition separates two random groups. The remaining machines reach both.
func (t *trial) partition() bool {
	all := t.shuffled(t.Machines)
	n := 1 + t.rng.IntN(len(all)/2)
	t.cutBetween(all[:n], all[n:n+1+t.rng.IntN(len(all)-n)])
	return false
}

// loseReplies lets the gateway's requests take effect without its knowledge.
func (t *trial) loseReplies() bool {
	t.cut(t.stores, []*Cluster{t.gateway})
	return false
}

// flap repeats a partition. Most cuts are shorter than the timeout of a connection, so their bytes arrive late.
func (t *trial) flap() bool {
	all := t.shuffled(t.Machines)
	n := 1 + t.rng.IntN(2)
	for range 2 + t.rng.IntN(3) {
		t.awaitBurst()
		t.cutBetween(all[:n], all[n:])
		t.sleep(3500 * time.Millisecond)
		t.Net.Heal()
	}
	return false
}

func (t *trial) resetConnections() bool {
	for range 8 {
		t.awaitBurst()
		a := pick(t.rng, t.Machines)
		for _, b := range t.shuffled(t.Machines)[:3] {
			t.Net.Reset(a.Node().Address, b.Node().Address)
		}
	}
	return true
}

// damageBytes simulates bad memory at either end. TLS would notice damage on the way.
func (t *trial) damageBytes() bool {
	for range 8 {
		a, b := pick(t.rng, t.stores).Node().Address, t.gateway.Node().Address
		t.Net.Damage(a, b)
		t.Net.Damage(pick(t.rng, t.Machines).Node().Address, a)
		t.awaitBurst()
	}
	return true
}

func (t *trial) killHost() bool {
	t.kill(t.server())
	return true
}

// cutPower differs from killHost in that the host refuses no connections, and loses what it has not synced.
func (t *trial) cutPower() bool {
	c := t.server()
	t.Isolate(c)
	t.powerOff(c)
	return true
}

func (t *trial) powerOff(c *Cluster) {
	if percent, seed := t.rng.IntN(101), t.rng.Uint64(); c.proc != nil {
		t.note(c, "power cut", c.PowerCut(percent, seed))
	}
}

func (t *trial) blackout() bool {
	for _, c := range t.shuffled(t.Machines) {
		t.powerOff(c)
	}
	return false
}

// restartQuickly restarts machines before the masters miss their heartbeats. In half of the cases, a cut hides the resets too.
func (t *trial) restartQuickly() bool {
	for range 1 + t.rng.IntN(3) {
		t.awaitBurst()
		c := pick(t.rng, t.Machines)
		if t.rng.IntN(2) == 0 {
			t.Isolate(c)
		}
		t.powerOff(c)
		t.sleep(100 * time.Millisecond)
		t.boot(c)
		t.Net.Heal()
	}
	return true
}

// killMasters also restarts the gateway, which must then use its stored map.
func (t *trial) killMasters() bool {
	for _, c := range t.masters {
		t.kill(c)
	}
	t.kill(t.gateway)
	t.boot(t.gateway)
	return !t.masters[0].Node().Roles.HasAny(chain.RoleStore)
}

// moveHosts swaps the addresses of two machines, or gives them new ones. A fleet has no Serf, so the others stay.
func (t *trial) moveHosts() bool {
	if t.moved != nil {
		return false
	}
	all := t.shuffled(t.Machines)
	t.moved = all[:2]
	a, b := all[0].Node().Address, all[1].Node().Address
	if t.rng.IntN(2) == 0 {
		a, b = a+"'", b+"'"
	}
	t.kill(all[0])
	t.kill(all[1])
	all[0].Move(b, "")
	all[1].Move(a, "")
	return false
}

// loseDisk returns a machine whose disk may be lost, or nil if the episode has already lost one.
func (t *trial) loseDisk() *Cluster {
	c := t.server()
	if t.hasLostDisk {
		return nil
	}
	t.hasLostDisk = true
	return c
}

// failDisk makes a disk fail under its process. It works again after the next start.
func (t *trial) failDisk() bool {
	if c, after := t.loseDisk(), t.rng.IntN(10); c != nil && c.proc != nil {
		c.Disks()[0].FailAfter(after)
		t.failing = c
		t.note(c, "disk fails", nil)
	}
	return true
}

// emptyDisk restarts a machine at once on a new disk, or on the old one without its store.
func (t *trial) emptyDisk() bool {
	c, isNew := t.loseDisk(), t.rng.IntN(2) == 0
	if c == nil {
		return true
	}
	t.kill(c)
	if isNew {
		_, err := c.Replace(c.Disks()[0])
		t.note(c, "disk replaced", err)
	} else {
		t.note(c, "disk emptied", c.Empty(c.Disks()[0]))
	}
	t.boot(c)
	return true
}

func (t *trial) shiftClock() bool {
	c := pick(t.rng, t.stores)
	offset := pick(t.rng, []time.Duration{-maxClockOffset, -3 * time.Second, 3 * time.Second, maxClockOffset})
	c.SetClock(offset)
	t.wrongClocks++
	t.versions.AllowClockError(t.wrongClocks, offset.Abs())
	t.copies.allowClockError(offset)
	t.note(c, fmt.Sprint("clock is off by ", offset), nil)
	return true
}
