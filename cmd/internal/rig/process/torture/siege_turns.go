package torture

import (
	"slices"
	"strings"
	"time"

	"catena/cmd/internal/rig/process/siege"
)

// turn is a set of attacks that run at once.
type turn struct {
	name    string
	attacks []siege.Attack
}

// twoNetworks occupies all requests of the server from two addresses, although no upload is slow. It is the
// first turn because neither address may be that of the clients (siegeRun.attack).
const twoNetworks = "brisk-upload+brisk-upload"

// exhaustSet names the set of exhaustAttacks. They aim at descriptors, connections and memory, and leave processor time
// for the clients. So the set has the same limits as a single attack.
const exhaustSet = "exhaust"

var exhaustAttacks = []string{"idle-admin", "silent", "idle-after-get", "slow-upload", "stuck-reader", "xml-attributes"}

// saturates reports whether the turn may keep all processors of a small machine busy.
func (t turn) saturates() bool { return len(t.attacks) > 1 && t.name != exhaustSet }

// weight returns the length of the turn, relative to others. Attackers have the lowest priority, so on a
// saturated machine they need longer to try all their connections.
func (t turn) weight() int {
	if t.saturates() {
		return 2
	}
	return 1
}

// turnLengths divides the length of a siege among its rounds, which repeat the turns.
func turnLengths(turns []turn, rounds int, length time.Duration) []time.Duration {
	total := 0
	for i := range rounds {
		total += turns[i%len(turns)].weight()
	}
	var lengths []time.Duration
	for i := range rounds {
		weight := turns[i%len(turns)].weight()
		lengths = append(lengths, length*time.Duration(weight)/time.Duration(total))
	}
	return lengths
}

// siegeTurns parses the names of turns: attacks joined by "+", or one of the sets "exhaust", "slow", "fast"
// and "all". The default is twoNetworks, each attack alone, and the sets. The turn "none" has no attack
// and measures the noise of the machine.
func siegeTurns(names []string) ([]turn, error) {
	sets := map[string][]siege.Attack{"none": {}}
	var alone []string
	for _, a := range siege.All() {
		speed := "slow"
		if a.Fast {
			speed = "fast"
		}
		alone = append(alone, a.Name)
		sets[speed] = append(sets[speed], a)
		sets["all"] = append(sets["all"], a)
		if slices.Contains(exhaustAttacks, a.Name) {
			sets[exhaustSet] = append(sets[exhaustSet], a)
		}
	}
	if len(names) == 0 {
		names = append(append([]string{twoNetworks}, alone...), exhaustSet, "slow", "fast", "all")
	}
	var turns []turn
	for _, name := range names {
		t := turn{name: name, attacks: sets[name]}
		if t.attacks == nil {
			for part := range strings.SplitSeq(name, "+") {
				a, err := siege.Find(part)
				if err != nil {
					return nil, err
				}
				t.attacks = append(t.attacks, a)
			}
		}
		turns = append(turns, t)
	}
	return turns, nil
}
