package brokers

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	redigo "github.com/gomodule/redigo/redis"
	"github.com/stretchr/testify/require"

	"catena/cmd/internal/events/message"
	"catena/cmd/internal/events/sink"
	"catena/cmd/internal/events/sink/redis"
	"catena/cmd/internal/events/target"
)

// The user narrow has only the commands that the reference lists.
const redisConfig = `
bind 127.0.0.1
port %s
tls-port %s
tls-ca-cert-file %s
tls-cert-file %s
tls-key-file %s
appendonly yes
requirepass %[6]s
user narrow on >%[6]s ~narrow +hset +hdel +rpush +type +ping
user reader on >%[6]s ~* +@read +@transaction +ping
`

type redisServer struct{ broker }

func startRedis(t *testing.T) *redisServer {
	needPrograms(t, "redis-server", "ps")
	address, secure, certs := freeAddress(t), freeAddress(t), newCertificates(t)
	config := writeFile(t, "redis.conf", redisConfig, port(address), port(secure), certs.ca, certs.cert, certs.key, password)
	r := &redisServer{}
	r.broker = broker{
		process: startProcess(t, address, nil, "redis-server", config),
		kind:    target.Redis, opener: redis.Open, create: r.createList, certs: certs,
		secure:     options{"address": secure, "tls": "on"},
		clientPair: options{"client_cert": certs.cert, "client_key": certs.key},
		wrongLogin: options{"password": wrongPassword}, denial: "WRONGPASS",
		takesAnySize: true,
	}
	return r
}

func (r *redisServer) do(t *testing.T, command string, args ...any) (reply any) {
	eventually(t, command, func(context.Context) error {
		conn, err := redigo.Dial("tcp", r.address, redigo.DialPassword(password))
		if err != nil {
			return err
		}
		defer conn.Close()
		reply, err = conn.Do(command, args...)
		return err
	})
	return reply
}

func (r *redisServer) createList(_ *testing.T, name string) destination {
	read := func(t *testing.T) (arrivals []arrival) {
		values, err := redigo.ByteSlices(r.do(t, "LRANGE", name, 0, -1), nil)
		require.NoError(t, err)
		for _, value := range values {
			var entries []map[string]json.RawMessage
			require.NoError(t, json.Unmarshal(value, &entries))
			require.Len(t, entries, 1)
			_, err := time.Parse(`"2006-01-02T15:04:05.000Z"`, string(entries[0]["EventTime"]))
			require.NoError(t, err)
			fields := fmt.Sprint(slices.Sorted(maps.Keys(entries[0])))
			arrivals = append(arrivals, parseArrival(t, fields, fmt.Appendf(nil, `{"Records":%s}`, entries[0]["Event"])))
		}
		return arrivals
	}
	return destination{options: options{"address": r.address, "password": password, "key": name, "format": "access"}, read: read}
}

func (r *redisServer) createHash(t *testing.T, name string) destination {
	read := func(t *testing.T) (arrivals []arrival) {
		values, err := redigo.StringMap(r.do(t, "HGETALL", name), nil)
		require.NoError(t, err)
		for field, value := range values {
			var document map[string]json.RawMessage
			require.NoError(t, json.Unmarshal([]byte(value), &document))
			arrivals = append(arrivals, parseArrival(t, fmt.Sprintf("%s %v", field, slices.Sorted(maps.Keys(document))), []byte(value)))
		}
		return arrivals
	}
	return destination{options: r.createList(t, name).options.with(options{"format": "namespace"}), read: read}
}

func TestRedis(t *testing.T) {
	r := startRedis(t)
	r.runSuite(t)
	r.run(t, "Namespace", func(t *testing.T) {
		d := r.createHash(t, "namespace")
		s := r.open(t, d.options)
		require.NoError(t, s.Check(t.Context()))
		mustDeliver(t, s, put(oddKey, 0, 0), put("gone", 0, 0), message.Site{}.Test("photos", "1", time.Now()))
		mustDeliver(t, s, put(oddKey, 1, 0), message.Site{}.Encode(target.MinIO, &message.Event{Name: message.Delete, Bucket: "photos", Key: "gone"}))
		require.Equal(t, []arrival{{Envelope: "photos/" + oddKey + " [Records]", Key: oddKey, Name: string(message.Put), Sequencer: sequencer(1)}}, d.read(t))
		r.fails(t, d.options.with(options{"format": "access"}), "it is a hash|WRONGTYPE")
	})
	r.run(t, "LateEventsChangeNothing", func(t *testing.T) {
		d := r.createHash(t, "late")
		s := r.open(t, d.options)
		removal := func(key string, round int) sink.Message {
			return message.Site{}.Encode(target.MinIO, &message.Event{Name: message.Delete, Bucket: "photos", Key: key, Sequencer: sequencer(round)})
		}
		for _, m := range []sink.Message{
			put("gone", 1, 0), removal("gone", 2), put("gone", 1, 0),
			removal("back", 9), put("back", 10, 0), removal("back", 9), put("back", 8, 0),
		} {
			mustDeliver(t, s, m)
		}
		require.Equal(t, []arrival{{Envelope: "photos/back [Records]", Key: "back", Name: string(message.Put), Sequencer: sequencer(10)}}, d.read(t))
	})
	r.run(t, "NamespaceWithoutScripts", func(t *testing.T) {
		d := r.createHash(t, "narrow")
		defer r.do(t, "DEL", "narrow")
		mustDeliver(t, r.open(t, d.options.with(options{"user": "narrow"})), put("a", 0, 0), put("b", 0, 0))
		require.Len(t, d.read(t), 2)
	})
	r.run(t, "NamespaceAsAtMinIO", func(t *testing.T) { r.compareWithMinIO(t, r.createHash, 6, 1) })
	r.run(t, "Rights", func(t *testing.T) {
		d := r.create(t, "narrow")
		r.works(t, d.options.with(options{"user": "narrow"}))
		r.fails(t, d.options.with(options{"user": "reader"}), "NOPERM")
		r.fails(t, d.options.with(options{"password": ""}), "NOAUTH|unauthenticated")
		require.Len(t, d.read(t), 1)
	})
	r.run(t, "Full", func(t *testing.T) {
		r.do(t, "CONFIG", "SET", "maxmemory", "1")
		defer r.do(t, "CONFIG", "SET", "maxmemory", "0")
		r.fails(t, r.create(t, "full").options, "OOM")
	})
}
