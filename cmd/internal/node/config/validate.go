package config

import (
	"errors"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"time"

	"catena/chain"
	"catena/cmd/internal/base/input"
	"catena/cmd/internal/manage/anonymous"
	"catena/cmd/internal/secrets/keys"
	"catena/s3api/iam/webid"
	"catena/s3api/route"
)

// problems returns all problems of the settings. Each begins with the name of a setting.
func (c Config) problems() []error {
	return slices.Concat(c.checkDirs(), c.checkAddresses(), c.checkURLs(), c.checkNetwork(), c.checkPlacement(), c.checkTLS(), c.checkKeys(), c.checkIssuer(), c.checkPeople(),
		c.Website.check(), c.AuditWebhook.check(), c.checkKMS(), c.checkNames(), c.checkBuckets(), c.checkNumbers())
}

// CheckServer checks what only a daemon needs.
func (c Config) CheckServer() error {
	roles, command := c.Roles, c.Roles.String()
	if roles == chain.AllRoles {
		command = "server"
	}
	switch {
	case roles == chain.RoleGateway && len(c.Dirs) > 0:
		return errors.New("`catena s3api` takes no data directory: it keeps its credentials in --state-dir")
	case roles != chain.RoleGateway && len(c.Dirs) == 0:
		return fmt.Errorf("no data directory: run `catena %s DIR`", command)
	case c.WantsTLS && c.TLSCert == "" && !c.TLSSelfSigned:
		return errors.New("an address with https:// needs --tls-cert or --tls-self-signed; behind a proxy that has the certificate, write host:port")
	case c.JoinToken != "" && len(c.Join) == 0:
		return errors.New("join-token: name a host of the cluster with --join")
	case len(c.Peers) > 0 && c.JoinSecret == "" && !c.SharesPassword:
		return errors.New("peers: give all of them the same secret, with --join-secret-file or CATENA_JOIN_SECRET; `openssl rand -hex 32` creates one")
	case c.JoinSecret != "" && len(c.Peers) == 0:
		return errors.New("join-secret: list the hosts of the cluster with --peers")
	case !c.HasNetwork() && (c.Advertise != "" || c.InsecureDev):
		return errors.New("advertise and insecure-dev need --listen or --join")
	case roles == chain.RoleMaster && !c.HasNetwork():
		return errors.New("`catena master` needs other nodes: give --listen, or --join TOKEN@HOST to join their cluster")
	case roles != chain.AllRoles && !c.HasNetwork():
		return fmt.Errorf("`catena %s` needs other nodes: give --join TOKEN@HOST to join their cluster, or --listen if this node has its credentials", command)
	}
	return nil
}

// checkDirs rejects empty directory names. They would mean the current directory, but usually
// come from an unset variable in a script.
func (c Config) checkDirs() (errs []error) {
	for i, d := range c.Dirs {
		if strings.TrimSpace(d) == "" {
			errs = append(errs, input.Invalid("dirs", "directory %d of %d is empty; write . for the current directory", i+1, len(c.Dirs)))
		}
	}
	if strings.TrimSpace(c.StateDir) == "" {
		errs = append(errs, input.Invalid(stateDirName, "no directory"))
	}
	return errs
}

func (c Config) checkAddresses() (errs []error) {
	if len(c.S3) == 0 {
		errs = append(errs, input.Invalid("s3", "no address"))
	}
	seen := map[string]string{}
	check := func(name, addr string) {
		if err := checkAddress(addr); err != nil {
			errs = append(errs, input.Invalid(name, "address %q: %w", addr, err))
			return
		}
		if other, ok := seen[addr]; ok && !strings.HasSuffix(addr, ":0") {
			errs = append(errs, input.Invalid(name, "address %s is already used by %s", addr, other))
		}
		seen[addr] = name
	}
	for _, a := range c.S3 {
		check("s3", a)
	}
	check("admin", c.Admin)
	if c.ConsoleAddress != "" {
		check("console-address", c.ConsoleAddress)
	}
	if c.Website.Address != "" {
		check("website-address", c.Website.Address)
	}
	if _, err := input.ParseAddress(c.Listen); c.Listen != "" && err != nil {
		check("listen", c.Listen) // as it was written
	} else if c.HasNetwork() {
		check("listen", c.ListenAddress())
	}
	return errs
}

func checkAddress(addr string) error {
	a, err := input.ParseAddress(addr)
	if err == nil && a.Port == "" {
		return errors.New("want host:port, like 127.0.0.1:9000 or [::]:9000")
	}
	return err
}

// halfOfPair returns the problem that only one of two settings is given. It begins with that one.
func halfOfPair(first, second string, hasFirst bool) error {
	if !hasFirst {
		first, second = second, first
	}
	return input.SettingError{Name: first, Err: fmt.Errorf("%s and %s belong together: give both or neither", first, second)}
}

func (c Config) checkTLS() (errs []error) {
	if (c.TLSCert == "") != (c.TLSKey == "") {
		errs = append(errs, halfOfPair("tls-cert", "tls-key", c.TLSCert != ""))
	}
	if c.TLSSelfSigned && c.TLSCert != "" {
		errs = append(errs, input.SettingError{Name: "tls-self-signed", Err: errors.New("tls-self-signed and tls-cert are mutually exclusive")})
	}
	return errs
}

func (c Config) checkKeys() (errs []error) {
	hasAccess, hasSecret := c.AccessKey != "" || c.AccessKeyFile != "", c.SecretKey != "" || c.SecretKeyFile != ""
	if hasAccess != hasSecret {
		errs = append(errs, halfOfPair("access-key", "secret-key", hasAccess))
	}
	if err := keys.ValidateAccess(c.AccessKey); c.AccessKey != "" && err != nil {
		errs = append(errs, input.Invalid("access-key", "%w", err))
	}
	if err := keys.ValidateSecret(c.SecretKey); c.SecretKey != "" && err != nil {
		errs = append(errs, input.Invalid("secret-key", "%w", err))
	}
	return errs
}

func (c Config) checkIssuer() []error {
	if c.OIDCIssuer == "" && c.OIDCKeysURL+c.OIDCTokenFile+c.OIDCCA != "" {
		return []error{input.Invalid("oidc-issuer", "oidc-token-file, oidc-ca and oidc-keys-url need the URL of their issuer")}
	}
	if err := (webid.Access{Issuer: c.OIDCIssuer, KeysURL: c.OIDCKeysURL}).Validate(); err != nil {
		return []error{input.Invalid("oidc-issuer", "%w", err)}
	}
	return nil
}

var regionName = regexp.MustCompile(`^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$`)

func checkDomains(setting, example string, domains []string) (errs []error) {
	for i, d := range domains {
		_, ipErr := netip.ParseAddr(d)
		switch a, err := input.ParseAddress(d); {
		case ipErr == nil || err != nil || a.Port != "" || strings.HasSuffix(d, "."):
			errs = append(errs, input.Invalid(setting, "%q is not a host name like %s, without a port", d, example))
		case slices.Contains(domains[:i], d):
			errs = append(errs, input.Invalid(setting, "%q is given twice", d))
		}
	}
	return errs
}

func (c Config) checkNames() []error {
	errs := checkDomains("domain", "s3.example.com", c.Domains)
	if !regionName.MatchString(c.Region) {
		errs = append(errs, input.Invalid("region", "%q is not a region name (lower-case letters, digits and '-')", c.Region))
	}
	for _, s := range settings() {
		if v, last := s.value(&c).String(), len(s.choices)-1; last > 0 && !slices.Contains(s.choices, v) {
			errs = append(errs, input.Invalid(s.name, "%q is not %s or %s", v, strings.Join(s.choices[:last], ", "), s.choices[last]))
		}
	}
	return errs
}

func (c Config) checkBuckets() (errs []error) {
	var names []string
	for _, item := range c.Buckets {
		name, level, hasLevel := strings.Cut(item, ":")
		switch _, err := anonymous.Parse(level); {
		case route.ValidBucketName(name) != nil:
			errs = append(errs, input.Invalid("buckets", "%q is not a bucket name (3 to 63 lower-case letters, digits, '-' and '.')", name))
		case slices.Contains(names, name):
			errs = append(errs, input.Invalid("buckets", "%q is given twice", name))
		case hasLevel && err != nil:
			errs = append(errs, input.Invalid("buckets", "%s: %w", name, err))
		}
		names = append(names, name)
	}
	return errs
}

func (c Config) checkNumbers() (errs []error) {
	within := func(name string, n, low, high int) {
		if n < low || n > high {
			errs = append(errs, input.Invalid(name, "%d is not between %d and %d", n, low, high))
		}
	}
	within("tablets", c.Tablets, 1, 4096)
	within("data-chains", c.DataChains, 1, 4096)
	within("split-rate", c.SplitRate, 0, 1<<30)
	within("max-connections", c.MaxConnections, 1, 1<<20)
	within("max-requests", c.MaxRequests, 1, 1<<16)
	if c.SplitSize > 0 && c.SplitSize < 16<<10 { // probably a forgotten unit, and splits cannot be undone
		errs = append(errs, input.Invalid("split-size", "%d bytes is below 16KiB", int64(c.SplitSize)))
	}
	if c.DrainDelay < 0 {
		errs = append(errs, input.Invalid("drain-delay", "%s is negative", c.DrainDelay))
	}
	if c.DrainTimeout <= 0 {
		errs = append(errs, input.Invalid("drain-timeout", "%s is not above 0", c.DrainTimeout))
	}
	if c.DebugLifecycleDay < time.Second || c.DebugLifecycleDay > 24*time.Hour {
		errs = append(errs, input.Invalid("debug-lifecycle-day", "%s is not between 1s and 24h", c.DebugLifecycleDay))
	}
	errs = append(errs, c.checkUploadExpiry()...)
	if c.ReleaseGrace < time.Second {
		errs = append(errs, input.Invalid("release-grace", "%s is below 1s", c.ReleaseGrace))
	}
	if c.ScrubInterval != 0 && c.ScrubInterval < time.Minute {
		errs = append(errs, input.Invalid("scrub-interval", "%s is neither 0 nor at least 1m", c.ScrubInterval))
	}
	if c.QuarantineGrace < time.Second {
		errs = append(errs, input.Invalid("quarantine-grace", "%s is below 1s", c.QuarantineGrace))
	}
	if c.AccessGrace < 5*time.Second {
		errs = append(errs, input.Invalid("access-grace", "%s is below 5s", c.AccessGrace))
	}
	if c.BodyTimeout <= 0 {
		errs = append(errs, input.Invalid("body-timeout", "%s is not above 0", c.BodyTimeout))
	}
	if c.BodyMemory < 32<<20 {
		errs = append(errs, input.Invalid("body-memory", "%s is below 32MiB", c.BodyMemory))
	}
	if c.ConversionRate < 8<<20 { // a blob must be committed long before its first chunks count as orphans
		errs = append(errs, input.Invalid("conversion-rate", "%s is below 8MiB", c.ConversionRate))
	}
	if c.ResponseMemory < 8<<20 {
		errs = append(errs, input.Invalid("response-memory", "%s is below 8MiB", c.ResponseMemory))
	}
	if c.IndexCache != 0 && c.IndexCache < 1<<20 {
		errs = append(errs, input.Invalid("index-cache", "%s is below 1MiB", c.IndexCache))
	}
	return errs
}

// Pair returns the keys from the settings. It is zero if there are none.
func (c Config) Pair() keys.Pair { return keys.Pair{Access: c.AccessKey, Secret: c.SecretKey} }
