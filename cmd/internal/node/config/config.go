package config

import (
	"net/netip"
	"slices"
	"time"

	"catena/chain"
	"catena/cmd/internal/base/input"
	"catena/cmd/internal/secrets/keys"
	"catena/cmd/internal/secrets/rootkey"
	"catena/master/state"
	"catena/s3api/access"
	"catena/s3api/kms"
	bucketsettings "catena/s3api/settings"
)

// Config has all settings of `catena server`. The zero value is not valid: start from Default.
type Config struct {
	// Roles are the roles of the daemon. The command sets them, so they are not a setting.
	Roles chain.Roles
	// Dirs are the data directories, one store each.
	Dirs []string
	// StateDir is where this host records which directories it served.
	StateDir string
	// S3 has the addresses of the S3 listener, host:port.
	S3 []string
	// Admin is the address of the admin listener (health, metrics, profiling).
	Admin string
	// ConsoleAddress is the address of a listener that serves only the console, or empty for none.
	ConsoleAddress string
	// Console is false if no listener serves the console.
	Console bool
	// ConsoleURL and S3URL are the addresses that browsers and clients use, without a final slash. Both may be empty.
	ConsoleURL, S3URL string
	// Website configures the listener for websites.
	Website Website
	// CORSOrigins are the origins whose pages may use the buckets that have no CORS rules.
	CORSOrigins []string
	// Domains are host names below which a bucket is a host name, BUCKET.DOMAIN.
	Domains []string
	// Region is the region that the store reports to clients.
	Region string
	// MinIORegion is Region if the operator has set that, and else empty, as in MinIO's events. It is not a setting.
	MinIORegion string
	// TrustedProxies are the peers whose X-Forwarded-* headers are used.
	TrustedProxies []netip.Prefix

	// Listen is the address for other nodes, with an optional port; see ListenAddress. Advertise is the address at which
	// they reach it. Both may be empty.
	Listen, Advertise string
	// Host is the name of this machine's failure domain. Empty means the host name.
	Host string
	// Zone and Rack are the failure domains above it. Both may be empty.
	Zone, Rack string
	// Classes has items of the form DIR=CLASS: see ClassOf.
	Classes []string
	// Join has addresses of other nodes, with optional ports. After Load, it has no token.
	Join []string
	// JoinToken admits this node to the cluster. After Load, it also has the token of Join, or the content of JoinTokenFile.
	JoinToken, JoinTokenFile string
	// Peers has the addresses of the nodes that form a cluster together, with optional ports.
	Peers []string
	// JoinSecret is the secret that they share. After Load, it also has the content of JoinSecretFile.
	JoinSecret, JoinSecretFile string
	// SharesPassword is set if the operator gives all hosts the admin credentials in place of a join secret. They then admit the
	// Peers while the cluster forms, and a later change of them stops no host. It is not a setting.
	SharesPassword bool
	// Masters is the number of hosts that run a voter.
	Masters int
	// InsecureDev makes nodes talk without TLS and join without a token. It is limited to loopback addresses.
	InsecureDev bool
	// ConfirmReads makes a tail confirm each read by a round trip instead of trusting its lease.
	ConfirmReads bool

	// TLSCert and TLSKey are PEM files. They are reloaded when they change.
	TLSCert, TLSKey string
	// TLSSelfSigned creates a certificate and keeps it in the data directories.
	TLSSelfSigned bool
	// WantsTLS is set if S3 or Admin was written with https://. It is not a setting.
	WantsTLS bool

	// RequireSignedPayload refuses UNSIGNED-PAYLOAD over plain HTTP.
	RequireSignedPayload bool
	// RefuseSigV2 refuses Signature Version 2.
	RefuseSigV2 bool
	// AccessKey and SecretKey replace the stored keys. Either both are set or none. After
	// Load they also have the contents of AccessKeyFile and SecretKeyFile.
	AccessKey string
	SecretKey string
	// AccessKeyFile and SecretKeyFile name files with the keys.
	AccessKeyFile, SecretKeyFile string
	// RootKey names the outside root keys. KMSCache is how long a gateway uses a named key without asking them again.
	RootKey  rootkey.Settings
	KMSCache time.Duration
	// Buckets are created at start if they do not exist. Each is NAME or NAME:LEVEL: see anonymous.Level.
	Buckets []string
	// Provision is the path of a file with buckets, users, keys and policies to create at start.
	Provision string
	// MinIOVariables is auto, on, off, defaults or service.
	MinIOVariables string

	// DrainDelay is how long a stopping server still accepts requests after /readyz starts
	// to fail.
	DrainDelay time.Duration
	// DrainTimeout bounds how long a stopping server waits for requests in flight.
	DrainTimeout time.Duration

	// LogFormat is auto (text on a terminal, else JSON), text or json.
	LogFormat string
	// LogLevel is debug, info, warn or error.
	LogLevel string

	// ReleaseGrace is how long the data of a deleted object stays on disk, so that readers
	// can finish.
	ReleaseGrace time.Duration
	// QuarantineGrace is how long unneeded copies stay on disk once their chain has all its
	// members. They are chunks in quarantine, and replicas that left their chain.
	QuarantineGrace time.Duration
	// ScrubInterval is the time in which all data is read and verified once. 0 turns that off.
	ScrubInterval time.Duration
	// HardDiskScrubInterval is as in objectd.Config. It is not a setting.
	HardDiskScrubInterval time.Duration
	// UploadExpiry is the time without activity after which the cluster aborts a multipart upload, or 0 for never.
	UploadExpiry OptionalDuration
	// DefaultUploadExpiry becomes the default of a cluster that this start creates. It is not a setting.
	DefaultUploadExpiry time.Duration
	// HasLenientBuckets likewise becomes the default of objects.Bucket.IsLenient.
	HasLenientBuckets bool
	// DefaultPair becomes the admin credentials of a cluster that this start creates without any. It is not a setting, and
	// never replaces stored credentials.
	DefaultPair keys.Pair
	// FolderWatch is how long after the start a new empty folder in a data directory still becomes a bucket. It is not a setting.
	FolderWatch time.Duration
	// PublicMinIOMetrics serves MinIO's metrics on the S3 port without a token. It is not a setting.
	PublicMinIOMetrics bool
	// EventTargets has the targets of events that this gateway has besides the stored ones. It is not a setting.
	EventTargets []EventTarget
	// EventCAs has certificates in PEM that targets of events trust, besides those of the system. It is not a setting.
	EventCAs []byte
	// DebugLifecycleDay is the length of a day of lifecycle rules. Only tests shorten it.
	DebugLifecycleDay time.Duration

	// Tablets and DataChains are the numbers for a new cluster. An existing cluster has them
	// in the masters' log.
	Tablets, DataChains int
	// Coded, if set, makes coded storage the default of a new cluster.
	Coded chain.Code
	// CodedOff makes a new cluster keep copies. If neither it nor Coded is set, the cluster chooses.
	CodedOff bool
	// Parity is the number of parity shards for that choice, or 0 for the default. It is not a setting.
	Parity uint8
	// FoundingError, if set, keeps the node from creating a cluster, but not from starting in one. It is not a setting.
	FoundingError error
	// SplitSize is the least size at which a tablet splits, and SplitRate the least number of requests per second. 0 means never.
	SplitSize input.Size
	SplitRate int

	// AuditLog is the path of the audit log, "-" for standard output, or empty for none.
	AuditLog string
	// AuditWebhook also gets the audit log. So do MinIOAuditReceivers, which are not a setting.
	AuditWebhook        AuditWebhook
	MinIOAuditReceivers []AuditReceiver
	// AccessGrace is how long a gateway uses keys and policies that it cannot revalidate.
	AccessGrace time.Duration
	// OIDCIssuer is the identity provider to which the other three apply: see webid.Access. OIDCTokenFile and OIDCCA are paths.
	OIDCIssuer, OIDCKeysURL, OIDCTokenFile, OIDCCA string
	// ConsoleOIDC enables single sign-on at the console.
	ConsoleOIDC ConsoleOIDC
	// AdaptedOpenID has further providers of people, from an Adapter. It is not a setting.
	AdaptedOpenID []ConsoleOIDC
	// OpenIDLapse is how long a sign-in through any of them keeps a person's keys working.
	OpenIDLapse time.Duration
	LDAP        LDAP
	// ObjectOwnership is the default object ownership of new buckets.
	ObjectOwnership string
	// EncryptAll makes SSE-S3 the default of all buckets that have none.
	EncryptAll bool
	// BodyTimeout is how long the body of an S3 request may stall.
	BodyTimeout time.Duration
	// MaxConnections bounds the connections of the S3 listener on all addresses together.
	MaxConnections int
	// MaxRequests bounds the concurrent S3 requests. Values above half of MaxConnections
	// count as that half.
	MaxRequests int
	// BodyMemory bounds the bytes of request bodies in memory.
	BodyMemory input.Size
	// ResponseMemory bounds the bytes that are read ahead for fast readers of large
	// objects. Other readers take 64 KiB each.
	ResponseMemory input.Size
	// IndexCache is the size of the block cache of one store's index. If it is 0, the size depends on the machine's memory.
	IndexCache input.Size
	// ConversionRate bounds the bytes per second of background conversion, and those of background encryption.
	ConversionRate input.Size
}

// Default returns the default settings.
func Default() Config {
	limits := state.DefaultLimits()
	return Config{
		Roles:          chain.AllRoles,
		StateDir:       "/var/lib/catena",
		S3:             []string{"127.0.0.1:9000"},
		Admin:          "127.0.0.1:9001",
		Console:        true,
		MinIOVariables: "auto",
		Masters:        3,
		DrainTimeout:   25 * time.Second,
		ReleaseGrace:   15 * time.Minute,
		Region:         "us-east-1",
		LogFormat:      "auto",
		LogLevel:       "info",
		Tablets:        12,
		DataChains:     32,
		SplitSize:      input.Size(limits.SplitBytes),
		SplitRate:      int(limits.SplitRate),
		BodyTimeout:    60 * time.Second,
		MaxConnections: 5000,
		MaxRequests:    1500,
		BodyMemory:     256 << 20,
		ResponseMemory: 128 << 20,
		ConversionRate: 32 << 20,

		LDAP:              LDAP{CheckInterval: 15 * time.Minute},
		OpenIDLapse:       30 * 24 * time.Hour,
		KMSCache:          kms.DefaultCacheTime,
		AuditWebhook:      AuditWebhook{Batch: 1},
		AccessGrace:       bucketsettings.DefaultGrace,
		ObjectOwnership:   string(access.BucketOwnerEnforced),
		QuarantineGrace:   24 * time.Hour,
		ScrubInterval:     14 * 24 * time.Hour,
		DebugLifecycleDay: 24 * time.Hour,
	}
}

// setting describes one setting.
type setting struct {
	name  string
	usage string
	// secret settings are masked and have no flag, because every process on the machine can
	// read the command line.
	secret bool
	// noFlag is set if the setting has no flag.
	noFlag bool
	// form is what the text of a string or list means.
	form form
	// choices, if set, are the only values, in any letter case.
	choices []string
	// value returns the setting's field in a Config.
	value func(*Config) value
}

// settings returns all settings, in the order of the help and of Print.
func settings() []setting {
	return slices.Concat([]setting{
		{name: "dirs", form: formPath, noFlag: true, usage: "data directories, one store each (the arguments of `catena server`; separated by commas in the environment)", value: func(c *Config) value { return (*list)(&c.Dirs) }},
		{name: stateDirName, form: formPath, usage: "`directory` where this host records its disks, to recognize one that is not mounted or out of date; below ~/.local/state for users other than root and its owner", value: func(c *Config) value { return (*text)(&c.StateDir) }},
		{name: "s3", form: formListener, usage: "`address` of the S3 listener; separate several with commas", value: func(c *Config) value { return (*list)(&c.S3) }},
		{name: "admin", form: formListener, usage: "`address` of the admin listener: health, metrics, commands, and profiling if it is a loopback address", value: func(c *Config) value { return (*text)(&c.Admin) }},
		{name: "console-address", form: formListener, usage: "`address` of a listener that serves only the web console; if it takes port 9001, the admin listener's default becomes " + MovedAdmin, value: func(c *Config) value { return (*text)(&c.ConsoleAddress) }},
		{name: "console", usage: "serve the web console; --console=false turns it off on all listeners", value: func(c *Config) value { return (*boolean)(&c.Console) }},
		{name: "console-url", form: formURL, usage: "`URL` at which browsers reach the console through a proxy; it may have a path", value: func(c *Config) value { return (*text)(&c.ConsoleURL) }},
		{name: "s3-url", form: formURL, usage: "`URL` at which clients reach S3, for the console's share links and examples", value: func(c *Config) value { return (*text)(&c.S3URL) }},
		{name: "listen", form: formAddress, usage: "`address` for the other nodes of the cluster, port 9002 by default; with --join or --peers, the default is all addresses", value: func(c *Config) value { return (*text)(&c.Listen) }},
		{name: "advertise", form: formAddress, usage: "`address` at which the other nodes reach this one; by default that of --listen, or of the interface that leads to them", value: func(c *Config) value { return (*text)(&c.Advertise) }},
		{name: "host", usage: "`name` of this machine, by default its host name; nodes with the same name are expected to fail together", value: func(c *Config) value { return (*text)(&c.Host) }},
		{name: "zone", usage: "`name` of this machine's zone or data center; copies are spread over zones first", value: func(c *Config) value { return (*text)(&c.Zone) }},
		{name: "rack", usage: "`name` of this machine's rack within its zone; copies are spread over racks before hosts", value: func(c *Config) value { return (*text)(&c.Rack) }},
		{name: "class", form: formClass, usage: "`DIR=ssd` or DIR=hdd, if the kernel is wrong about the disk of a data directory; the index prefers ssd; separate several with commas", value: func(c *Config) value { return (*list)(&c.Classes) }},
		{name: "join", usage: "join the cluster of `TOKEN@HOST[:PORT]`; a node that has joined needs no token, and asks HOST for the others; separate several with commas", value: func(c *Config) value { return (*list)(&c.Join) }},
		{name: "join-token", noFlag: true, secret: true, usage: "token for --join HOST", value: func(c *Config) value { return (*text)(&c.JoinToken) }},
		{name: "join-token-file", form: formPath, usage: "`file` with the token for --join HOST; other users of the machine can read a token in the command line", value: func(c *Config) value { return (*text)(&c.JoinTokenFile) }},
		{name: "peers", form: formAddress, usage: "`HOST[:PORT]` of each host, separated by commas; a new node joins their cluster, or forms one with them if all are empty", value: func(c *Config) value { return (*list)(&c.Peers) }},
		{name: "join-secret", noFlag: true, secret: true, usage: "secret that all --peers share, at least 32 random characters", value: func(c *Config) value { return (*text)(&c.JoinSecret) }},
		{name: "join-secret-file", form: formPath, usage: "`file` with the secret that all --peers share", value: func(c *Config) value { return (*text)(&c.JoinSecretFile) }},
		{name: "masters", usage: "number of hosts that run a voter of the masters, 3 or 5; the largest number of any node applies", value: func(c *Config) value { return (*integer)(&c.Masters) }},
		{name: "insecure-dev", usage: "for development: no TLS between nodes and no token; only on loopback addresses", value: func(c *Config) value { return (*boolean)(&c.InsecureDev) }},
		{name: "confirm-reads", usage: "confirm each read with the other members of its chain instead of trusting a lease; for virtual machines that may be paused", value: func(c *Config) value { return (*boolean)(&c.ConfirmReads) }},
		{name: "website-address", form: formListener, usage: "`address` of a listener that serves buckets as websites", value: func(c *Config) value { return (*text)(&c.Website.Address) }},
		{name: "website-domain", form: formAddress, usage: "`host` name below which a website is BUCKET.HOST, besides " + LocalWebsiteDomain + "; separate several with commas", value: func(c *Config) value { return (*list)(&c.Website.Domains) }},
		{name: "website-url", form: formURL, usage: "`URL` of a website domain behind a proxy, without a bucket, for the console's links; it needs no website-domain", value: func(c *Config) value { return (*text)(&c.Website.URL) }},
		{name: "domain", form: formAddress, usage: "`host` name of the endpoint, for virtual-hosted buckets (BUCKET.HOST), besides localhost; separate several with commas", value: func(c *Config) value { return (*list)(&c.Domains) }},
		{name: "region", usage: "`name` of the region to report; signatures for any region are accepted", value: func(c *Config) value { return (*text)(&c.Region) }},
		{name: "trusted-proxies", usage: "`CIDR` of proxies whose X-Forwarded-* headers are trusted; separate several with commas", value: func(c *Config) value { return (*prefixes)(&c.TrustedProxies) }},
		{name: "cors-origins", usage: "`origin` of web pages that may use buckets without CORS rules, like https://*.example.com, or * for all; separate several with commas", value: func(c *Config) value { return (*list)(&c.CORSOrigins) }},
		{name: "tls-cert", form: formPath, usage: "PEM `file` with the certificate chain for S3, the admin API, the console and websites; reloaded when it changes", value: func(c *Config) value { return (*text)(&c.TLSCert) }},
		{name: "tls-key", form: formPath, usage: "PEM `file` with the certificate's private key", value: func(c *Config) value { return (*text)(&c.TLSKey) }},
		{name: "tls-self-signed", usage: "create a certificate and keep it in the data directories", value: func(c *Config) value { return (*boolean)(&c.TLSSelfSigned) }},
		{name: "require-signed-payload", usage: "refuse UNSIGNED-PAYLOAD over plain HTTP", value: func(c *Config) value { return (*boolean)(&c.RequireSignedPayload) }},
		{name: "refuse-sigv2", usage: "refuse Signature Version 2 in headers, URLs and forms; boto3 and aws CLI 1 presign with it by default", value: func(c *Config) value { return (*boolean)(&c.RefuseSigV2) }},
		{name: "access-key", noFlag: true, usage: "access key; replaces the stored one", value: func(c *Config) value { return (*text)(&c.AccessKey) }},
		{name: "secret-key", noFlag: true, secret: true, usage: "secret key; replaces the stored one", value: func(c *Config) value { return (*text)(&c.SecretKey) }},
		{name: "access-key-file", form: formPath, usage: "`file` with the access key", value: func(c *Config) value { return (*text)(&c.AccessKeyFile) }},
		{name: "secret-key-file", form: formPath, usage: "`file` with the secret key", value: func(c *Config) value { return (*text)(&c.SecretKeyFile) }},
	}, rootKeySettings(), []setting{
		{name: "kms-cache", usage: "`time` to keep using encryption keys while Vault is unreachable or refuses them", value: func(c *Config) value { return (*duration)(&c.KMSCache) }},
		{name: "audit-log", form: formPath, usage: "`file` to which a line of JSON is appended for each request, or - for standard output; rename it to rotate it", value: func(c *Config) value { return (*text)(&c.AuditLog) }},
		{name: "audit-webhook", usage: "`URL` that gets a POST with a line of JSON for each request, in MinIO's form", value: func(c *Config) value { return (*text)(&c.AuditWebhook.URL) }},
		{name: "audit-webhook-token", noFlag: true, secret: true, usage: "bearer token for --audit-webhook, or the whole Authorization header if it has a space", value: func(c *Config) value { return (*text)(&c.AuditWebhook.Token) }},
		{name: "audit-webhook-token-file", form: formPath, usage: "`file` with that token", value: func(c *Config) value { return (*text)(&c.AuditWebhook.TokenFile) }},
		{name: "audit-webhook-batch", usage: "maximum number of lines in one POST to --audit-webhook", value: func(c *Config) value { return (*integer)(&c.AuditWebhook.Batch) }},
		{name: "access-grace", usage: "`time` to keep using keys and policies while the system tablet is unreachable; requests then get 503", value: func(c *Config) value { return (*duration)(&c.AccessGrace) }},
		{name: "oidc-issuer", usage: "`URL` of the one OpenID Connect provider of the first account that needs a token or a private CA, such as Kubernetes", value: func(c *Config) value { return (*text)(&c.OIDCIssuer) }},
		{name: "oidc-token-file", form: formPath, usage: "`file` with a bearer token for fetching the keys of --oidc-issuer; read for each fetch", value: func(c *Config) value { return (*text)(&c.OIDCTokenFile) }},
		{name: "oidc-ca", form: formPath, usage: "PEM `file` with the CA of --oidc-issuer", value: func(c *Config) value { return (*text)(&c.OIDCCA) }},
		{name: "oidc-keys-url", usage: "`URL` of the keys of --oidc-issuer, in place of its discovery document; this host then gets the token", value: func(c *Config) value { return (*text)(&c.OIDCKeysURL) }},
	}, openIDSettings(), ldapSettings(), []setting{
		{name: "object-ownership", choices: []string{string(access.BucketOwnerEnforced), string(access.BucketOwnerPreferred), string(access.ObjectWriter)}, usage: "`default` for new buckets: BucketOwnerEnforced, or BucketOwnerPreferred or ObjectWriter for clients that need ACLs", value: func(c *Config) value { return (*text)(&c.ObjectOwnership) }},
		{name: "encrypt-all", usage: "encrypt each new object with SSE-S3, unless its request or bucket asks for another encryption; set it on all gateways", value: func(c *Config) value { return (*boolean)(&c.EncryptAll) }},
		{name: "buckets", usage: "`bucket` to create at start, or NAME:LEVEL to also set its public access to none, read, download, upload or public; separate several with commas", value: func(c *Config) value { return (*list)(&c.Buckets) }},
		{name: "provision", form: formPath, usage: "YAML `file` with buckets, users, keys and policies to create at start", value: func(c *Config) value { return (*text)(&c.Provision) }},
		{name: "minio-variables", choices: []string{"auto", "on", "off", "defaults", "service"}, usage: "whether \"catena server\" reads MINIO_ variables: on, off, auto (unless a release that ignored them created the cluster), defaults (on, and with MinIO's defaults, even its password), or service (on, and with MINIO_OPTS and MinIO's default address)", value: func(c *Config) value { return (*text)(&c.MinIOVariables) }},
		{name: "drain-delay", usage: "at SIGTERM, `time` to keep accepting requests after /readyz starts to fail", value: func(c *Config) value { return (*duration)(&c.DrainDelay) }},
		{name: "drain-timeout", usage: "at SIGTERM, maximum `time` to wait for requests in flight", value: func(c *Config) value { return (*duration)(&c.DrainTimeout) }},
		{name: "release-grace", usage: "`time` to keep the data of deleted objects for readers in progress; longer reads extend it unless a disk is nearly full; without --listen, such a disk keeps only what is being read, for a minute at most", value: func(c *Config) value { return (*duration)(&c.ReleaseGrace) }},
		{name: "quarantine-grace", usage: "`time` to keep copies that are no longer used, once their chain has all its members; a full store removes them at once", value: func(c *Config) value { return (*duration)(&c.QuarantineGrace) }},
		{name: "scrub-interval", usage: "`time` in which each store reads and verifies all its data once; with 0, only \"catena scrub\" does that; unless it is set, a cluster that was created after 0.4 uses 600h for hard disks", value: func(c *Config) value { return (*duration)(&c.ScrubInterval) }},
		{name: "upload-expiry", usage: "`time` without activity after which an unfinished multipart upload is aborted, or 0 for never; one gateway sets it for the whole cluster; the default is never, or 24h if the cluster was created with MinIO's keys", value: func(c *Config) value { return (*optionalDuration)(&c.UploadExpiry) }},
		{name: "debug-lifecycle-day", usage: "for test suites only: `time` that counts as a day in lifecycle rules; a shorter one DELETES OBJECTS EARLY", value: func(c *Config) value { return (*duration)(&c.DebugLifecycleDay) }},
		{name: "log-format", choices: []string{"auto", "text", "json"}, usage: "auto (text on a terminal, otherwise json), text or json", value: func(c *Config) value { return (*text)(&c.LogFormat) }},
		{name: "log-level", choices: []string{"debug", "info", "warn", "error"}, usage: "debug, info, warn or error", value: func(c *Config) value { return (*text)(&c.LogLevel) }},
		{name: "split-size", usage: "minimum `bytes` at which a tablet splits, or 0 for never; set it on all masters", value: func(c *Config) value { return (*size)(&c.SplitSize) }},
		{name: "split-rate", usage: "minimum requests per second at which a tablet splits, or 0 for never, which is the default without --listen; set it on all masters", value: func(c *Config) value { return (*integer)(&c.SplitRate) }},
		{name: "tablets", usage: "number of index tablets in a new cluster", value: func(c *Config) value { return (*integer)(&c.Tablets) }},
		{name: "data-chains", usage: "number of data chains in a new cluster", value: func(c *Config) value { return (*integer)(&c.DataChains) }},
		{name: "coded", usage: "`K+M` data and parity shards for the objects of a new cluster, such as 4+2, or off for copies; by default, four directories or more choose a code", value: func(c *Config) value { return coded{&c.Coded, &c.CodedOff} }},
		{name: "body-timeout", usage: "maximum `time` that the body of an S3 request may stall", value: func(c *Config) value { return (*duration)(&c.BodyTimeout) }},
		{name: "max-connections", usage: "maximum number of S3 connections", value: func(c *Config) value { return (*integer)(&c.MaxConnections) }},
		{name: "max-requests", usage: "maximum number of concurrent S3 requests, at most half of max-connections", value: func(c *Config) value { return (*integer)(&c.MaxRequests) }},
		{name: "conversion-rate", usage: "maximum `bytes` per second that this node reads to encrypt existing objects, and as many to change their storage class", value: func(c *Config) value { return (*size)(&c.ConversionRate) }},
		{name: "body-memory", usage: "maximum `bytes` of request bodies in memory; further uploads stream in pieces of 256 KiB", value: func(c *Config) value { return (*size)(&c.BodyMemory) }},
		{name: "response-memory", usage: "maximum `bytes` to read ahead for fast readers of large objects; further readers get pieces of 64 KiB", value: func(c *Config) value { return (*size)(&c.ResponseMemory) }},
		{name: "index-cache", usage: "`bytes` of index cache per store, besides 32 MiB of write buffers; by default the stores share an eighth of the memory, but at least 32MiB each", value: func(c *Config) value { return (*size)(&c.IndexCache) }},
	})
}
