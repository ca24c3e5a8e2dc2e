package target

import (
	"slices"
	"time"
)

// Type is the syntax of an option's value.
type Type string

// The types of options.
const (
	Text     Type = "text"
	Bool     Type = "bool"
	Number   Type = "number"
	Duration Type = "duration"
	// Choice is one of Option.Choices.
	Choice Type = "choice"
	// URL has one of Option.Choices as its scheme. All but its scheme and host count as secret.
	URL Type = "url"
	// Address is HOST or HOST:PORT. Addresses is a list of them, with commas.
	Address   Type = "address"
	Addresses Type = "addresses"
	// File is a path on each gateway.
	File Type = "file"
)

// Option describes an option of a kind of target.
type Option struct {
	Name    string
	Type    Type
	Usage   string
	Default string
	Choices []string
	// IsIgnored marks an option that has no effect. It is accepted so that MinIO's settings work unchanged.
	IsRequired, IsSecret, IsIgnored bool
}

// MaxBacklog is the option that bounds the events that wait for a target.
const MaxBacklog = "max_backlog"

// Options returns the options of a kind. They are read-only.
func Options(kind Kind) []Option { return options[kind] }

func find(kind Kind, name string) (Option, bool) {
	i := slices.IndexFunc(options[kind], func(o Option) bool { return o.Name == name })
	if i < 0 {
		return Option{}, false
	}
	return options[kind][i], true
}

var options = map[Kind][]Option{
	Webhook: slices.Concat([]Option{
		{Name: "endpoint", Type: URL, Choices: []string{"http", "https"}, IsRequired: true, Usage: "URL that gets a POST for each event"},
		{Name: "auth_token", Type: Text, IsSecret: true, Usage: "bearer token, or the whole Authorization header if it has a space"},
		{Name: "connections", Type: Number, Default: "16", Usage: "most requests at once from each gateway"},
		{Name: "timeout", Type: Duration, Default: "1m", Usage: "how long a request may take before it is repeated"},
	}, tlsOptions("client_cert", "client_key"), common),

	Kafka: slices.Concat([]Option{
		{Name: "brokers", Type: Addresses, IsRequired: true, Usage: "HOST:PORT of brokers, with commas"},
		{Name: "topic", Type: Text, IsRequired: true, Usage: "topic of the messages; a broker that creates topics on demand creates it"},
		{Name: "sasl", Type: Bool, Usage: "authenticate with SASL"},
		{Name: "sasl_username", Type: Text, Usage: "user for SASL"},
		{Name: "sasl_password", Type: Text, IsSecret: true, Usage: "password for SASL"},
		{Name: "sasl_mechanism", Type: Choice, Choices: []string{"plain", "sha256", "sha512"}, Default: "plain", Usage: "mechanism of SASL: PLAIN, or SCRAM with one of the hashes"},
		useTLS,
	}, tlsOptions("client_tls_cert", "client_tls_key"), common,
		ignored("version", "tls_client_auth", "compression_codec", "compression_level", "producer_compression_codec", "producer_compression_level",
			"batch_size", "batch_commit_timeout")),

	AMQP: slices.Concat([]Option{
		{Name: "url", Type: URL, Choices: []string{"amqp", "amqps"}, IsRequired: true, Usage: "URL of the broker, with user, password and virtual host"},
		{Name: "exchange", Type: Text, Usage: "exchange of the messages, which is declared if it is missing; without one, routing_key names a queue"},
		{Name: "exchange_type", Type: Text, Default: "direct", Usage: "type of the exchange, such as fanout, topic or headers"},
		{Name: "routing_key", Type: Text, Usage: "routing key of the messages"},
		{Name: "durable", Type: Bool, Usage: "declare the exchange as durable"},
		{Name: "auto_deleted", Type: Bool, Usage: "declare the exchange as deleted with its last binding"},
		{Name: "internal", Type: Bool, Usage: "declare the exchange as internal"},
		{Name: "mandatory", Type: Bool, Default: "on", Usage: "keep a message until a queue is bound for it"},
		{Name: "delivery_mode", Type: Choice, Choices: []string{"0", "1", "2"}, Default: "2", Usage: "1 for transient messages; the others are persistent"},
	}, tlsOptions("client_cert", "client_key"), common, ignored("no_wait", "immediate", "publisher_confirms", "publishing_confirms")),

	NATS: slices.Concat([]Option{
		{Name: "address", Type: Addresses, IsRequired: true, Usage: "HOST:PORT of servers, with commas"},
		{Name: "subject", Type: Text, IsRequired: true, Usage: "subject of the messages"},
		{Name: "jetstream", Type: Bool, Usage: "wait until a stream has stored each message"},
		{Name: "username", Type: Text, Usage: "user"},
		{Name: "password", Type: Text, IsSecret: true, Usage: "password of the user"},
		{Name: "token", Type: Text, IsSecret: true, Usage: "token"},
		{Name: "user_credentials", Type: File, Usage: "file with a JWT and its seed"},
		{Name: "nkey_seed", Type: File, Usage: "file with the seed of an NKey"},
		{Name: "streaming", Type: Bool, Usage: "must be off, because NATS Streaming is not supported"},
		useTLS,
		{Name: "tls_handshake_first", Type: Bool, Usage: "begin TLS before the server's greeting"},
	}, tlsOptions("client_cert", "client_key"), common,
		ignored("ping_interval", "streaming_async", "streaming_cluster_id", "streaming_max_pub_acks_in_flight")),

	Redis: slices.Concat([]Option{
		{Name: "address", Type: Address, IsRequired: true, Usage: "HOST:PORT of the server"},
		{Name: "key", Type: Text, IsRequired: true, Usage: "key of the hash or list"},
		{Name: "format", Type: Choice, Choices: []string{"namespace", "access"}, Default: "namespace", Usage: "namespace keeps a hash of the objects, and access appends each event to a list"},
		{Name: "user", Type: Text, Usage: "user"},
		{Name: "password", Type: Text, IsSecret: true, Usage: "password"},
		useTLS,
	}, tlsOptions("client_cert", "client_key"), common),

	Queue: slices.Concat([]Option{
		{Name: "visibility", Type: Duration, Default: "30s", Usage: "how long a received message stays hidden, at most 12h"},
		{Name: "wait", Type: Duration, Default: "0s", Usage: "how long a receive waits by default, at most 20s"},
		{Name: "max_receives", Type: Number, Default: "100", Usage: "receives after which a message is set aside; 0 for never"},
	}, common),
}

var common = slices.Concat([]Option{
	{Name: MaxBacklog, Type: Number, Default: "2000000", Usage: "most events of one bucket that wait in each tablet; further ones are dropped and counted"},
	{Name: "comment", Type: Text, Usage: "note for operators"},
}, ignored("queue_dir", "queue_limit"))

var useTLS = Option{Name: "tls", Type: Bool, Usage: "connect with TLS; a CA or a client certificate implies it"}

func tlsOptions(cert, key string) []Option {
	return []Option{
		{Name: "cert_authority", Type: File, Usage: "PEM file or folder with CAs to trust besides those of the system"},
		{Name: cert, Type: File, Usage: "PEM file with the client's certificate"},
		{Name: key, Type: File, Usage: "PEM file with the client's private key"},
		{Name: "tls_skip_verify", Type: Bool, Usage: "accept any certificate of the target"},
	}
}

func ignored(names ...string) (list []Option) {
	for _, name := range names {
		list = append(list, Option{Name: name, Type: Text, IsIgnored: true, Usage: "accepted, and without effect"})
	}
	return list
}

// checkTogether has the checks that the table cannot express. Each option is valid by itself.
func (t Target) checkTogether() error {
	for _, pair := range [][2]string{{"client_cert", "client_key"}, {"client_tls_cert", "client_tls_key"}} {
		if (t.Options[pair[0]] == "") != (t.Options[pair[1]] == "") {
			return &InvalidError{Option: pair[0], Reason: "must be set together with " + pair[1]}
		}
	}
	switch {
	case t.Number(MaxBacklog) < 1 || t.Number(MaxBacklog) > 1e9:
		return &InvalidError{Option: MaxBacklog, Reason: "must be between 1 and 1000000000"}
	case t.Kind == Webhook && (t.Duration("timeout") < time.Second || t.Duration("timeout") > time.Hour):
		return &InvalidError{Option: "timeout", Reason: "must be between 1s and 1h"}
	case t.Kind == Webhook && (t.Number("connections") < 1 || t.Number("connections") > 256):
		return &InvalidError{Option: "connections", Reason: "must be between 1 and 256"}
	case t.Kind == Queue && t.Duration("visibility") > 12*time.Hour:
		return &InvalidError{Option: "visibility", Reason: "must be at most 12h"}
	case t.Kind == Queue && t.Duration("wait") > 20*time.Second:
		return &InvalidError{Option: "wait", Reason: "must be at most 20s"}
	case t.Kind == Queue && (len(t.Accounts) > 1 || slices.Contains(t.Accounts, AllAccounts)):
		return &InvalidError{Reason: "a queue belongs to one account"}
	}
	return t.checkBroker()
}
