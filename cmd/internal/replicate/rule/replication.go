package rule

import (
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"net/url"
	"strconv"
	"strings"
	"time"

	"catena/chain"
	"catena/cmd/internal/copying/provider"
)

// MinBandwidth is the lowest limit in bytes a second. Below it, targets end the requests that wait for their turn.
const MinBandwidth = 64 << 10

const maxCA = 16 << 10

// Replication is the copying of one bucket to one target. Without an enabled rule it only registers the target.
type Replication struct {
	// ID is a UUID that the service chooses.
	ID     string `json:"id"`
	Bucket string `json:"bucket"`
	Target Target `json:"target"`
	Rules  Rules  `json:"rules,omitempty"`
	// ClientDocument is nil unless an S3 client has set the rules.
	ClientDocument *ClientDocument `json:"written,omitempty"`
	// Bandwidth limits the bytes that all gateways send in a second. 0 means no limit.
	Bandwidth int64 `json:"bandwidth,omitempty"`
	// Pairing is set if the target is the site's standby. It is the id of that pairing, whose replications share their bandwidth.
	Pairing string `json:"site,omitempty"`
	// Prune makes a resync remove the versions that only the target has, since their deletions may have gone unrecorded. Only a
	// standby allows it, because that only hides them.
	Prune    bool `json:"prune,omitempty"`
	IsPaused bool `json:"paused,omitempty"`

	// The service sets the other fields.

	// BucketID keeps a later bucket of the same name out of the target.
	BucketID      chain.BucketID `json:"bucket_id"`
	BucketCreated time.Time      `json:"bucket_created"`
	Created       time.Time      `json:"created"`
	// Revision grows whenever everything must be compared again.
	Revision uint64 `json:"revision"`
	// RecoveryID is the cluster's recovery id when the operator last started the replication. The replication is held, and sends
	// nothing, while the cluster has another one.
	RecoveryID string `json:"history,omitempty"`
	// HoldReason is why the replication is held, if the cause is not a recovery.
	HoldReason HoldReason `json:"hold,omitzero"`
	// ResumedAt is when the operator last ended a hold, and so agreed to overwrite what the target had then.
	ResumedAt time.Time `json:"released_at,omitzero"`
}

// IsToStandby reports whether the target is the site's standby. Package standby adds and removes such replications, one for each bucket.
func (r *Replication) IsToStandby() bool { return r.Pairing != "" }

// Target is a bucket at another Catena or S3 service.
type Target struct {
	// Endpoint has a scheme, a host, and a port unless that is the default.
	Endpoint  string `json:"endpoint"`
	Bucket    string `json:"bucket"`
	Region    string `json:"region,omitempty"`
	AccessKey string `json:"access_key"`
	// CA has certificates in PEM that are trusted besides those of the system.
	CA string `json:"ca,omitempty"`

	// IsCatena and Features are the results of the probe.
	IsCatena bool     `json:"catena,omitempty"`
	Features Features `json:"features,omitzero"`
}

// EncryptsByDefault is the value of Features.Encryption for a bucket that needs no header.
const EncryptsByDefault = "default"

// Features is what a foreign target can keep. The probe finds that out by writing test objects.
type Features struct {
	IsProbed bool `json:"probed,omitempty"`
	HasLock  bool `json:"lock,omitempty"`
	// Encryption is the value of the header that makes the target encrypt, or EncryptsByDefault, or empty if it cannot.
	Encryption string `json:"encryption,omitempty"`
	// EncryptsSilently is set if the target encrypts all objects, but does not say so for each. Encryption is then empty.
	EncryptsSilently bool `json:"encrypts_silently,omitempty"`
	HasTags          bool `json:"tags,omitempty"`
	// CountsTags is set if the response to a HEAD has the number of tags.
	CountsTags bool `json:"counts_tags,omitempty"`
	HasMD5     bool `json:"md5,omitempty"`
	// HasVersions is set if the bucket had versioning. It gets that again if it must be created.
	HasVersions bool `json:"versions,omitempty"`
	// Headers has the content headers that the target keeps.
	Headers []string `json:"headers,omitempty"`
	// Defaults has the content headers that the target adds to an object without them. The value is empty for one that is not in Headers.
	Defaults map[string]string `json:"defaults,omitempty"`
	// NeedsASCII is set if the target refuses or changes other bytes in the user's metadata.
	NeedsASCII bool `json:"needs_ascii,omitempty"`
	// NormalizesKeys is set if the target takes all spellings of a text in Unicode for the same key.
	NormalizesKeys bool `json:"normalizes_keys,omitempty"`
}

// Encrypts reports whether the target can take encrypted objects.
func (f *Features) Encrypts() bool { return f.Encryption != "" || f.EncryptsSilently }

// Lacks returns what the target could not keep at the last probe.
func (t *Target) Lacks() (lacks []string) {
	f := &t.Features
	if !f.IsProbed {
		return nil
	}
	if !f.Encrypts() {
		lacks = append(lacks, "encrypted objects")
	}
	if !f.HasLock {
		lacks = append(lacks, "locks")
	}
	if !f.HasTags {
		lacks = append(lacks, "tags")
	}
	return lacks
}

// URL returns the address of the bucket.
func (t *Target) URL() string { return t.Endpoint + "/" + t.Bucket }

// ARN returns the name of the target in MinIO's rules.
func (r *Replication) ARN() string {
	return "arn:minio:replication:" + r.Target.Region + ":" + r.ID + ":" + r.Target.Bucket
}

// ParseURL splits an address such as https://host:9000/bucket, or a cloud's address with the bucket in its host name. The bucket
// may be empty. Errors do not quote the text, which may have a secret.
func ParseURL(text string) (endpoint, bucket string, err error) {
	u, err := url.Parse(text)
	switch {
	case err != nil, u.Scheme != "http" && u.Scheme != "https", u.Hostname() == "":
		return "", "", errors.New("the target is not a URL such as https://host:9000/bucket")
	case u.User != nil:
		return "", "", errors.New("the target's URL has keys; pass them separately")
	case u.RawQuery != "", u.Fragment != "":
		return "", "", errors.New("the target's URL has a query or a fragment")
	}
	host, err := canonicalHost(u)
	if err != nil {
		return "", "", err
	}
	bucket, host = provider.SplitHost(host)
	path := strings.Trim(u.Path, "/")
	if strings.Contains(path, "/") || bucket != "" && path != "" {
		return "", "", errors.New("the target's URL has more than a bucket; objects keep their keys")
	}
	return u.Scheme + "://" + host, bucket + path, nil
}

func canonicalHost(u *url.URL) (string, error) {
	defaultPort := map[string]string{"http": "80", "https": "443"}[u.Scheme]
	port := defaultPort
	if u.Port() != "" {
		n, err := strconv.ParseUint(u.Port(), 10, 16)
		if err != nil || n == 0 {
			return "", errors.New("the target's port is not a number from 1 to 65535")
		}
		port = strconv.FormatUint(n, 10)
	}
	name := strings.ToLower(u.Hostname())
	if net.ParseIP(name) == nil && strings.Trim(name, "abcdefghijklmnopqrstuvwxyz0123456789.-_") != "" {
		return "", errors.New("the target's host is neither a name nor an IP address")
	}
	return strings.TrimSuffix(net.JoinHostPort(name, port), ":"+defaultPort), nil
}

// Normalize checks what an operator has entered, and fills in the defaults.
func (r *Replication) Normalize() error {
	t := &r.Target
	endpoint, bucket, err := ParseURL(t.Endpoint)
	if err != nil {
		return err
	}
	t.Endpoint = endpoint
	if t.Bucket == "" {
		t.Bucket = bucket
	}
	if t.Bucket == "" {
		t.Bucket = r.Bucket
	}
	switch {
	case !isWord(t.Bucket, 255) || strings.Trim(t.Bucket, ".") == "":
		return fmt.Errorf("%.80q is not the name of a bucket", t.Bucket)
	case t.Region != "" && !isWord(t.Region, 64):
		return fmt.Errorf("%.80q is not the name of a region", t.Region)
	case t.AccessKey == "":
		return errors.New("the target's access key is missing")
	case len(t.AccessKey) > 256 || strings.ContainsFunc(t.AccessKey, func(c rune) bool { return c <= ' ' || c > '~' }):
		return errors.New("the target's access key is too long, or has spaces or characters outside ASCII")
	case r.Bandwidth != 0 && r.Bandwidth < MinBandwidth:
		return errors.New("the bandwidth must be at least 64 KiB a second")
	}
	if t.CA != "" {
		if t.CA, err = Certificates(t.CA); err != nil {
			return err
		}
	}
	return r.Rules.Check()
}

func isWord(text string, limit int) bool {
	return text != "" && len(text) <= limit && strings.Trim(strings.ToLower(text), "abcdefghijklmnopqrstuvwxyz0123456789.-_") == ""
}

// IsPlaintext reports whether requests cross a network without TLS.
func (t *Target) IsPlaintext() bool {
	u, err := url.Parse(t.Endpoint)
	return err == nil && u.Scheme == "http" && u.Hostname() != "localhost" && !net.ParseIP(u.Hostname()).IsLoopback()
}

// Certificates returns only the certificates of a text in PEM. A file may also have a private key, which must not be stored.
func Certificates(text string) (string, error) {
	var certificates []byte
	for block, rest := pem.Decode([]byte(text)); block != nil; block, rest = pem.Decode(rest) {
		if block.Type == "CERTIFICATE" {
			certificates = append(certificates, pem.EncodeToMemory(block)...)
		}
	}
	if len(certificates) == 0 || len(certificates) > maxCA {
		return "", errors.New("the target's CA has no certificate in PEM, or more than 16 KiB of them")
	}
	return string(certificates), nil
}
