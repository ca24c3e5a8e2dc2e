package brokers

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"catena/cmd/internal/events/sink/kafka"
	"catena/cmd/internal/events/target"
)

const partitions = 3

// The listener ASTRAY advertises an address at which nothing listens.
const kafkaConfig = `
process.roles=broker,controller
node.id=1
log.dirs=%[1]s
controller.quorum.voters=1@%[2]s
controller.listener.names=CONTROLLER
inter.broker.listener.name=OPEN
listeners=CONTROLLER://%[2]s,OPEN://%[3]s,LOGIN://%[4]s,SECURE://%[5]s,ASTRAY://%[6]s
advertised.listeners=OPEN://%[3]s,LOGIN://%[4]s,SECURE://%[5]s,ASTRAY://%[7]s
listener.security.protocol.map=CONTROLLER:PLAINTEXT,OPEN:PLAINTEXT,LOGIN:SASL_PLAINTEXT,SECURE:SASL_SSL,ASTRAY:PLAINTEXT
sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512
listener.name.secure.sasl.enabled.mechanisms=PLAIN
listener.name.secure.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_%[8]s="%[9]s";
listener.name.login.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_%[8]s="%[9]s";
listener.name.login.scram-sha-256.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;
listener.name.login.scram-sha-512.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;
listener.name.secure.ssl.client.auth=required
ssl.keystore.type=PEM
ssl.keystore.location=%[10]s
ssl.truststore.type=PEM
ssl.truststore.location=%[11]s
num.network.threads=1
num.io.threads=2
log.cleaner.dedupe.buffer.size=2097152
auto.create.topics.enable=false
`

type kafkaServer struct {
	broker
	plain, login, astray string
}

func startKafka(t *testing.T) *kafkaServer {
	needPrograms(t, "java", "ps")
	jars := os.Getenv("CATENA_E2E_KAFKA")
	if jars == "" {
		skip(t, "CATENA_E2E_KAFKA is not set")
	}
	k := &kafkaServer{plain: freeAddress(t), login: freeAddress(t), astray: freeAddress(t)}
	certs, secure := newCertificates(t), freeAddress(t)
	config := writeFile(t, "server.properties", kafkaConfig, t.TempDir(), freeAddress(t), k.plain, k.login, secure, k.astray, freeAddress(t),
		user, password, certs.both, certs.ca)
	java := []string{"java", "-Xmx512m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-XX:-UsePerfData", "-Djava.net.preferIPv4Stack=true",
		"-Dorg.slf4j.simpleLogger.defaultLogLevel=warn", "-cp", filepath.Join(jars, "*")}
	format := slices.Concat(java, []string{"kafka.tools.StorageTool", "format", "--config", config, "--cluster-id", "Y2F0ZW5hLXRlc3Qta2FmaQ"})
	for _, hash := range []string{"256", "512"} {
		format = append(format, "--add-scram", fmt.Sprintf("SCRAM-SHA-%s=[name=%s,password=%s]", hash, user, password))
	}
	out, err := (&process{dir: t.TempDir()}).command(format...).CombinedOutput()
	require.NoError(t, err, "%s", out)

	k.broker = broker{
		process: startProcess(t, k.login, nil, append(java, "kafka.Kafka", config, "--override", "auto.create.topics.enable=true")...),
		kind:    target.Kafka, opener: kafka.Open, create: k.createTopic, certs: certs,
		secure:     options{"brokers": secure, "tls": "on"},
		clientPair: options{"client_tls_cert": certs.cert, "client_tls_key": certs.key},
		wrongLogin: options{"sasl_password": wrongPassword}, denial: "SASL_AUTHENTICATION_FAILED",
	}
	return k
}

func (k *kafkaServer) options(topic string) options {
	return options{"brokers": k.login, "topic": topic, "sasl": "on", "sasl_username": user, "sasl_password": password}
}

func (k *kafkaServer) createTopic(t *testing.T, name string) destination {
	client, err := kgo.NewClient(kgo.SeedBrokers(k.plain))
	require.NoError(t, err)
	defer client.Close()
	request := kmsg.NewPtrCreateTopicsRequest()
	request.Topics = []kmsg.CreateTopicsRequestTopic{{
		Topic: name, NumPartitions: partitions, ReplicationFactor: 1,
		Configs: []kmsg.CreateTopicsRequestTopicConfig{{Name: "max.message.bytes", Value: kmsg.StringPtr(strconv.Itoa(sizeLimit))}},
	}}
	eventually(t, "a new topic", func(ctx context.Context) error {
		response, err := request.RequestWith(ctx, client)
		if err != nil {
			return err
		}
		if err := kerr.ErrorForCode(response.Topics[0].ErrorCode); !errors.Is(err, kerr.TopicAlreadyExists) {
			return err
		}
		return nil
	})
	countRecords(t, client, name) // waits for the leaders
	return destination{options: k.options(name), read: func(t *testing.T) []arrival { return k.read(t, name) }}
}

func countRecords(t *testing.T, client *kgo.Client, topic string) (n int) {
	request := kmsg.NewPtrListOffsetsRequest()
	request.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: topic}}
	for i := range int32(partitions) {
		p := kmsg.NewListOffsetsRequestTopicPartition()
		p.Partition, p.Timestamp = i, -1 // the end
		request.Topics[0].Partitions = append(request.Topics[0].Partitions, p)
	}
	eventually(t, "the offsets", func(ctx context.Context) error {
		response, err := request.RequestWith(ctx, client)
		if err != nil {
			return err
		}
		n = 0
		for _, topic := range response.Topics {
			for _, p := range topic.Partitions {
				n += int(p.Offset)
				err = errors.Join(err, kerr.ErrorForCode(p.ErrorCode))
			}
		}
		return err
	})
	return n
}

func (k *kafkaServer) read(t *testing.T, topic string) (arrivals []arrival) {
	client, err := kgo.NewClient(kgo.SeedBrokers(k.plain), kgo.ConsumeTopics(topic), kgo.DisableClientMetrics(), kgo.DisableFetchSessions())
	require.NoError(t, err)
	defer client.Close()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	for n := countRecords(t, client, topic); len(arrivals) < n; {
		fetches := client.PollFetches(ctx)
		require.NoError(t, fetches.Err())
		for _, r := range fetches.Records() {
			arrivals = append(arrivals, parseArrival(t, fmt.Sprintf("partition %d, key %q, headers %v", r.Partition, r.Key, r.Headers), r.Value))
		}
	}
	return arrivals
}

func TestKafka(t *testing.T) {
	k := startKafka(t)
	k.run(t, "NewTopic", func(t *testing.T) { k.works(t, k.options("on-demand")) })
	k.run(t, "SCRAM", func(t *testing.T) {
		d := k.create(t, "scram")
		for _, hash := range []string{"sha256", "sha512"} {
			o := d.options.with(options{"sasl_mechanism": hash})
			k.works(t, o)
			k.fails(t, o.with(k.wrongLogin), k.denial)
		}
		k.fails(t, d.options.with(options{"sasl": "off"}), "is SASL missing")
	})
	k.run(t, "Addresses", func(t *testing.T) {
		d := k.create(t, "addresses")
		k.works(t, d.options.with(options{"brokers": freeAddress(t) + "," + k.login}))
		k.fails(t, d.options.with(options{"brokers": k.astray, "sasl": "off"}), "connection refused")
	})

	// Starting Kafka is expensive, so the suite's restart also ends the creation of topics on demand.
	k.args = k.args[:slices.Index(k.args, "--override")]
	k.runSuite(t)
	k.run(t, "MissingTopic", func(t *testing.T) {
		if slices.Contains(k.cmd.Args, "--override") {
			k.kill()
			k.start(t)
		}
		k.fails(t, k.options("typo"), "topic typo: UNKNOWN_TOPIC")
	})
}
