package load

import (
	"math/rand/v2"
	"slices"
	"time"

	"catena/chain"
	"catena/chain/tablet"
)

// Client describes a client, which sends one request at a time.
type Client struct {
	Mix Mix
	// Size returns the size of a body. Only the bodies of Add may have less than 8 bytes, because they need not differ.
	Size func(*rand.Rand) int64
	// OwnKeys is the number of keys that the client owns.
	OwnKeys int
	// SparesUncertain makes it only read a key of its own while an earlier write may still take effect and replace a new one.
	SparesUncertain bool
	// Burst is the number of operations without a pause; at least 1. Pause returns the pause after a burst that took so long. It may be nil.
	Burst int
	Pause func(rng *rand.Rand, took time.Duration) time.Duration
	// Timeout bounds an operation, and the end of a run waits for it. With 0, the end of a run interrupts the operation.
	Timeout time.Duration
}

// Mix has the weight of each Op.
type Mix [numOps]int

// Op is a kind of operation.
type Op int

// The kinds of operations.
const (
	// Put to List use the client's own keys.
	Put Op = iota
	PutParts
	Copy
	Delete
	Get
	List
	// Add writes a new key once, so that no later write can hide its loss. The next two read what any client has added.
	Add
	GetAdded
	ListAdded
	// WriteRegister puts, puts conditionally or deletes. ReadRegisters gets one or lists its group.
	WriteRegister
	ReadRegisters
	// Rest sends nothing.
	Rest
	numOps
)

func (m Mix) choose(rng *rand.Rand) (op Op) {
	total := 0
	for _, weight := range m {
		total += weight
	}
	for n := rng.IntN(total); n >= m[op]; op++ {
		n -= m[op]
	}
	return op
}

// Writers returns n clients that overwrite their keys without a pause, and can be interrupted at any time. Most bodies are small,
// and some have up to maxSize bytes. largePercent of them, at most 85, have 1 to 2 MiB.
func Writers(n, keys int, maxSize int64, largePercent int) []Client {
	size := func(rng *rand.Rand) int64 {
		limit := int64(smallPut)
		switch n := rng.IntN(100); {
		case n < 3:
			limit = maxSize
		case n < 15:
			limit = min(maxSize, 512<<10)
		case n < 15+largePercent:
			return 1<<20 + rng.Int64N(1<<20)
		}
		return max(rng.Int64N(limit), 8)
	}
	return slices.Repeat([]Client{{Mix: Mix{Put: 75, Copy: 10, Delete: 15}, Size: size, OwnKeys: keys}}, n)
}

// Users turns writers into the clients of a service that keeps running. They also read, list and upload in parts. interval is the
// average time between the starts of two operations.
func Users(writers []Client, interval, timeout time.Duration) (users []Client) {
	for _, c := range writers {
		c.Mix, c.SparesUncertain, c.Timeout = Mix{Put: 35, PutParts: 6, Copy: 6, Delete: 8, Get: 37, List: 8}, true, timeout
		c.Pause = func(rng *rand.Rand, took time.Duration) time.Duration {
			return interval/2 + time.Duration(rng.Int64N(int64(interval)+1)) - took
		}
		users = append(users, c)
	}
	return users
}

// Operations has the names of the operations of Users. "put" has a body of at most smallPut, and "put-large" a longer one.
var Operations = []string{"put", "put-large", "multipart", "copy", "get", "list", "delete"}

const smallPut = 16 << 10

// Rivals returns the clients for each gateway of a cluster, which share registers and add objects. pause is the average time between
// two requests of a client. Two clients only read, and use readTimeout. If it is short, they keep looking for stale data on a gateway
// where most requests hang. One adds an object with two chunks now and then.
func Rivals(pause, timeout, readTimeout time.Duration) []Client {
	random := func(rng *rand.Rand, _ time.Duration) time.Duration {
		return time.Duration(rng.Int64N(int64(2 * pause)))
	}
	mixed := Client{
		Mix: Mix{WriteRegister: 55, Add: 25, ReadRegisters: 10, GetAdded: 6, ListAdded: 4}, Size: mostlyInlineSize, Pause: random, Timeout: timeout,
	}
	reader := Client{Mix: Mix{ReadRegisters: 1}, Pause: random, Timeout: readTimeout}
	large := Client{Mix: Mix{Add: 1, Rest: 399}, Size: multiChunkSize, Pause: random, Timeout: 4 * timeout}
	return []Client{mixed, mixed, reader, reader, large}
}

// mostlyInlineSize returns the size of an inline body, or sometimes of a body with one chunk.
func mostlyInlineSize(rng *rand.Rand) int64 {
	switch n := rng.IntN(100); {
	case n < 70:
		return 16 + rng.Int64N(2<<10)
	case n < 85:
		return 16 + rng.Int64N(tablet.MaxInline-16)
	}
	return tablet.MaxInline + 1 + rng.Int64N(128<<10)
}

// multiChunkSize returns the size of a body with two chunks.
func multiChunkSize(rng *rand.Rand) int64 { return chain.MaxChunk + 1 + rng.Int64N(1<<20) }
