package brokers

import (
	"context"
	"fmt"
	"testing"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"
	"github.com/stretchr/testify/require"

	"catena/cmd/internal/events/message"
	"catena/cmd/internal/events/sink"
	"catena/cmd/internal/events/sink/amqp"
	"catena/cmd/internal/events/target"
)

const rabbitConfig = `
listeners.tcp.1 = %s
listeners.ssl.1 = %s
ssl_options.cacertfile = %s
ssl_options.certfile = %s
ssl_options.keyfile = %s
ssl_options.verify = verify_peer
ssl_options.fail_if_no_peer_cert = true
default_user = %s
default_pass = %s
max_message_size = %d
log.console = true
log.console.level = warning
log.file = false
`

type rabbit struct {
	broker
	url string
}

func startRabbit(t *testing.T) *rabbit {
	needPrograms(t, "rabbitmq-server", "rabbitmqctl", "epmd", "ps")
	address, secure, mapper, certs, dir := freeAddress(t), freeAddress(t), freeAddress(t), newCertificates(t), t.TempDir()
	// Erlang would otherwise start a port mapper that outlives the test, and listen on all interfaces.
	startProcess(t, mapper, nil, "epmd", "-address", "127.0.0.1", "-port", port(mapper))
	env := []string{
		"ERL_EPMD_ADDRESS=127.0.0.1", "ERL_EPMD_PORT=" + port(mapper), "RABBITMQ_DIST_PORT=" + port(freeAddress(t)),
		"ERL_AFLAGS=-start_epmd false -kernel inet_dist_use_interface {127,0,0,1} +sbwt none +sbwtdcpu none +sbwtdio none",
		"RABBITMQ_NODENAME=catena@localhost", "RABBITMQ_MNESIA_BASE=" + dir, "RABBITMQ_LOG_BASE=" + dir,
		"RABBITMQ_ENABLED_PLUGINS_FILE=" + writeFile(t, "plugins", "[]."),
		"RABBITMQ_CONFIG_FILE=" + writeFile(t, "rabbitmq.conf", rabbitConfig, address, secure, certs.ca, certs.cert, certs.key, user, password, sizeLimit),
		"RABBITMQ_ALLOW_INPUT=1", // the script then replaces itself with the server, so signals reach it
	}
	r := &rabbit{url: amqpURL("amqp", password, address)}
	r.broker = broker{
		process: startProcess(t, address, env, "rabbitmq-server", "-noinput"),
		kind:    target.AMQP, opener: amqp.Open, certs: certs,
		create:     func(t *testing.T, name string) destination { return r.createQueue(t, name, "direct", nil, nil) },
		secure:     options{"url": amqpURL("amqps", password, secure)},
		clientPair: options{"client_cert": certs.cert, "client_key": certs.key},
		wrongLogin: options{"url": amqpURL("amqp", wrongPassword, address)}, denial: "(?i)password not allowed|ACCESS_REFUSED",
	}
	return r
}

func amqpURL(scheme, password, address string) string {
	return fmt.Sprintf("%s://%s:%s@%s", scheme, user, password, address)
}

func (r *rabbit) withChannel(t *testing.T, use func(*amqp091.Channel)) {
	var conn *amqp091.Connection
	eventually(t, "a connection", func(context.Context) (err error) {
		conn, err = amqp091.Dial(r.url)
		return err
	})
	defer conn.Close()
	channel, err := conn.Channel()
	require.NoError(t, err)
	use(channel)
}

// createQueue binds a queue to an exchange. Both are durable, and have the name that is also the routing key.
func (r *rabbit) createQueue(t *testing.T, name, kind string, queueArgs, bindingArgs amqp091.Table) destination {
	r.withChannel(t, func(c *amqp091.Channel) {
		require.NoError(t, c.ExchangeDeclare(name, kind, true, false, false, false, nil))
		_, err := c.QueueDeclare(name, true, false, false, false, queueArgs)
		require.NoError(t, err)
		require.NoError(t, c.QueueBind(name, name, name, false, bindingArgs))
	})
	var arrivals []arrival
	read := func(t *testing.T) []arrival {
		r.withChannel(t, func(c *amqp091.Channel) {
			for {
				d, ok, err := c.Get(name, true)
				require.NoError(t, err)
				if !ok {
					return
				}
				arrivals = append(arrivals, parseArrival(t, fmt.Sprint(d.ContentType, d.Headers), d.Body))
			}
		})
		return arrivals
	}
	return destination{options: options{"url": r.url, "exchange": name, "exchange_type": kind, "routing_key": name, "durable": "on"}, read: read}
}

func (r *rabbit) setMemoryLimit(t *testing.T, fraction string) {
	out, err := r.command("rabbitmqctl", "set_vm_memory_high_watermark", fraction).CombinedOutput()
	require.NoError(t, err, "%s", out)
}

func TestAMQP(t *testing.T) {
	r := startRabbit(t)
	r.runSuite(t)
	r.run(t, "NoQueue", func(t *testing.T) {
		o := options{"url": r.url, "exchange": "new", "exchange_type": "fanout", "durable": "on"}
		s := r.open(t, o)
		failsToSend(t, s, `no queue is bound to exchange "new"`)
		r.works(t, o.with(options{"mandatory": "off"}))

		// This declaration fails unless the sink has declared the exchange as its options require.
		d := r.createQueue(t, "new", "fanout", nil, nil)
		mustDeliver(t, s, put("key", 0, 0))
		require.Len(t, d.read(t), 1)
	})
	r.run(t, "OtherRoutes", func(t *testing.T) {
		d := r.create(t, "routes")
		r.works(t, d.options.with(options{"durable": "off"}))
		r.works(t, d.options.with(options{"exchange": ""}))
		r.works(t, d.options.with(options{"url": fmt.Sprintf("%s?cacertfile=%s&certfile=%s&keyfile=%s", r.secure["url"], r.certs.ca, r.certs.cert, r.certs.key)}))
		require.Len(t, d.read(t), 3)
		r.fails(t, d.options.with(options{"url": r.url + "/typo"}), "vhost")
	})
	r.run(t, "Headers", func(t *testing.T) {
		d := r.createQueue(t, "headers", "headers", nil, amqp091.Table{"minio-bucket": "photos", "minio-event": string(message.Put)})
		other := message.Site{}.Encode(target.MinIO, &message.Event{Name: message.Delete, Bucket: "photos", Key: "other"})
		results := r.open(t, d.options).Send(t.Context(), []sink.Message{other, put("key", 0, 0), message.Site{}.Test("photos", "1", time.Now())})
		require.True(t, sink.IsRefused(results[0]), "%v", results[0])
		require.Equal(t, []error{nil, nil}, results[1:])
		require.Len(t, d.read(t), 1)
	})
	r.run(t, "FullQueue", func(t *testing.T) {
		d := r.createQueue(t, "full", "direct", amqp091.Table{"x-max-length": 1, "x-overflow": "reject-publish"}, nil)
		s := r.open(t, d.options)
		mustDeliver(t, s, put("key", 0, 0))
		failsToSend(t, s, "a queue may be full")
	})
	r.run(t, "MemoryAlarm", func(t *testing.T) {
		s := r.open(t, r.create(t, "alarm").options)
		r.setMemoryLimit(t, "0.000001")
		eventually(t, "the alarm", func(ctx context.Context) error {
			ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
			defer cancel()
			if err := s.Send(ctx, []sink.Message{put("key", 0, 0)})[0]; err != nil {
				return hasCause(t, err, "blocks publishers: low on memory")
			}
			return fmt.Errorf("the broker still confirms")
		})
		r.setMemoryLimit(t, "0.6")
		mustDeliver(t, s, put("key", 1, 0))
	})
}
