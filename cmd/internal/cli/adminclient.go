package cli

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"catena/cmd/internal/base/input"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/base/tlsconf"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/minio/minioenv"
	"catena/cmd/internal/node/config"
	"catena/cmd/internal/secrets/keys"
)

// AdminFlags holds the flags of a command that talks to a running server's admin listener:
// the address, the keys, and how to verify the certificate.
type AdminFlags struct {
	Env      Env
	settings *Settings
	Dir, ca  string
	timeout  time.Duration
	// cached is the client once it is built. It is reused because a command may remove the directory that holds its keys.
	cached *adminapi.Client
}

// AdminHelp is the last paragraph in the help of each of these commands.
const AdminHelp = "\n\n" +
	"The command needs a running server, and the admin credentials: run eval \"$(catena keys DIR)\" first, or add --dir DIR.\n" +
	"It also reads the server's variables and --config file."

var errNoKeys = errors.New("no keys: set CATENA_ACCESS_KEY and CATENA_SECRET_KEY, or name a data directory with --dir.\n" +
	"This sets the keys for all commands in a shell: eval \"$(catena keys DIR)\"")

// clientUsage says what the server's settings mean to a command that calls the server. Their own texts describe what the server does.
var clientUsage = map[string]string{
	"admin":           "`address` of the server's admin listener",
	"tls-cert":        "the server's certificate `file`; implies https with the system's CAs",
	"tls-key":         "the server's key `file`, which --tls-cert needs",
	"tls-self-signed": "trust the self-signed certificate in the data directory",
	"kms-key-file":    "`file` with the KMS root key, if that seals the keys in --dir",
}

// AddAdminFlags adds the flags to a command, with those of any further settings.
func AddAdminFlags(c *cobra.Command, env Env, settings ...string) *AdminFlags {
	f := &AdminFlags{Env: env}
	f.settings = AddKeySettings(c, env, append(settings, "admin", "tls-cert", "tls-key", "tls-self-signed", "access-key-file", "secret-key-file")...)
	for name, usage := range clientUsage {
		flag := c.Flag(name)
		_, variable, _ := strings.Cut(flag.Usage, " [$")
		flag.Usage = usage + " [$" + variable
	}
	c.Flags().StringVar(&f.Dir, "dir", "", "data `directory` with the keys (and, with --tls-self-signed, the certificate)")
	c.Flags().StringVar(&f.ca, "tls-ca", "", "PEM `file` with the certificates to trust; implies https")
	c.Flags().DurationVar(&f.timeout, "timeout", 30*time.Second, "how long to wait for a response")
	return f
}

// Settings returns the settings among the flags.
func (f *AdminFlags) Settings() *Settings { return f.settings }

// Client returns a client for the admin listener, with its keys and TLS configuration.
func (f *AdminFlags) Client() (adminapi.Client, error) {
	if f.cached == nil {
		c, err := f.newClient()
		if err != nil {
			return c, err
		}
		f.cached = &c
	}
	return *f.cached, nil
}

func (f *AdminFlags) newClient() (adminapi.Client, error) {
	var dirs []string
	if f.Dir != "" {
		dirs = []string{f.Dir}
	}
	l, err := f.settings.Load(dirs)
	if err != nil {
		return adminapi.Client{}, Usage(err)
	}
	c := adminapi.Client{Access: l.AccessKey, Secret: l.SecretKey, Now: time.Now}
	if f.Dir == "" {
		dirs = l.Dirs
	}
	if c.Access == "" && len(dirs) == 0 {
		c.Access, c.Secret = f.Env.Environ.Get("AWS_ACCESS_KEY_ID"), f.Env.Environ.Get("AWS_SECRET_ACCESS_KEY")
	}
	if c.Access == "" && len(dirs) == 0 && l.MinIOVariables != "off" {
		root, err := minioenv.RootKeys(f.Env.Environ)
		if err != nil {
			return adminapi.Client{}, Usage(err)
		}
		c.Access, c.Secret = root.Access, root.Secret
	}
	if c.Access == "" || f.Dir != "" {
		if len(dirs) == 0 {
			return adminapi.Client{}, Usage(errNoKeys)
		}
		k, err := keys.ReadNewest(dirs)
		if errors.Is(err, fs.ErrNotExist) {
			err = errors.Join(f.whyNotReady(l), err)
		}
		if err != nil {
			return adminapi.Client{}, err
		}
		if k, err = OpenKeys(context.Background(), k, l.RootKey); err != nil {
			return adminapi.Client{}, fmt.Errorf("%w\nOr omit --dir, and set CATENA_ACCESS_KEY and CATENA_SECRET_KEY", err)
		}
		c.Access, c.Secret = k.Access, k.Secret
	}
	ctx, cancel := context.WithTimeout(context.Background(), f.timeout)
	defer cancel()
	c.Addr = AdminAddress(ctx, l)
	c.TLS, err = f.tls(l.Config, dirs)
	return c, err
}

// whyNotReady returns the reason why a running server is not ready, or nil. A new host has no keys until it has joined its cluster,
// so this reason says more than the missing file.
func (f *AdminFlags) whyNotReady(l config.Loaded) error {
	ctx, cancel := context.WithTimeout(context.Background(), f.timeout)
	defer cancel()
	addr := AdminAddress(ctx, l)
	err := adminapi.Check(ctx, addr)
	if err == nil || errors.Is(err, syscall.ECONNREFUSED) {
		return nil
	}
	return fmt.Errorf("admin listener %s: %w", addr, err)
}

// AdminAddress returns the address of the admin listener. A command does not see the flags of the server, so it finds out by asking
// whether the console has taken the default address.
func AdminAddress(ctx context.Context, l config.Loaded) string {
	if l.IsSet("admin") {
		return l.Admin
	}
	return adminapi.Locate(ctx, l.Admin, config.MovedAdmin)
}

// tls returns the client's TLS configuration, or nil for plain HTTP. Unlike healthcheck, these
// commands always verify the server's certificate, because operators rely on the response. They
// accept --tls-ca, the self-signed CA in a data directory, or the system's CAs.
func (f *AdminFlags) tls(c config.Config, dirs []string) (*tls.Config, error) {
	switch {
	case f.ca != "":
		return TrustOnly("tls-ca", f.ca)
	case c.TLSSelfSigned:
		for _, d := range dirs {
			if file := filepath.Join(d, tlsconf.SelfSignedCert); exists(file) {
				return TrustOnly("tls-ca", file)
			}
		}
		return nil, Usage(fmt.Errorf("cannot verify the server's self-signed certificate: give the CA file with --tls-ca, "+
			"or a data directory that has %s with --dir", tlsconf.SelfSignedCert))
	case c.TLSCert != "" || c.WantsTLS:
		return &tls.Config{MinVersion: tls.VersionTLS12}, nil
	}
	return nil, nil
}

func exists(file string) bool {
	_, err := os.Stat(file)
	return err == nil
}

// TrustOnly returns a configuration that trusts the certificates in the file of a flag.
func TrustOnly(flag, file string) (*tls.Config, error) {
	text, err := input.ReadText(file)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", flag, err)
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM([]byte(text)) {
		return nil, Usage(fmt.Errorf("%s: no PEM certificate in %s", flag, file))
	}
	return &tls.Config{RootCAs: pool, MinVersion: tls.VersionTLS12}, nil
}

// Call runs request with a client and the timeout. It labels the error, so that the user can tell
// a refusal by the server from a failed request.
func (f *AdminFlags) Call(ctx context.Context, request func(context.Context, adminapi.Client) error) error {
	c, err := f.Client()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, f.timeout)
	defer cancel()
	err = request(ctx, c)
	var refusal *adminapi.Refusal
	var bad *usageError
	switch {
	case err == nil || errors.As(err, &bad):
		return err
	case errors.As(err, &refusal):
		return fmt.Errorf("refused: %w", err)
	case errors.Is(err, syscall.ECONNREFUSED):
		return fmt.Errorf("admin listener %s: %w; start that server, or name another with --admin", c.Addr, err)
	}
	return fmt.Errorf("admin listener %s: %w", c.Addr, err)
}

// ReplacePair replaces the admin credentials, and signs later requests with the new ones. It also succeeds if the pair is in force
// although the response was lost, in this run or an earlier one.
func (f *AdminFlags) ReplacePair(ctx context.Context, pair keys.Pair) (state adminapi.Keys, err error) {
	err = f.Call(ctx, func(ctx context.Context, c adminapi.Client) (err error) {
		state, err = adminapi.OpReplaceKeys.Call(ctx, c, adminapi.ReplaceKeysRequest{AccessKey: pair.Access, SecretKey: pair.Secret})
		if _, isRefused := errors.AsType[*adminapi.Refusal](err); err == nil || isRefused {
			return err
		}
		c.Access, c.Secret = pair.Access, pair.Secret
		if inForce, err := adminapi.OpKeys.Call(ctx, c, nil); err == nil {
			state = inForce
			return nil
		}
		return fmt.Errorf("%w\nAn interrupted replacement may still take effect. While a server runs, `catena keys DIR` prints those in force", err)
	})
	if err == nil {
		f.cached.Access, f.cached.Secret = pair.Access, pair.Secret
	}
	return state, err
}

// While chains are unavailable, a request is retried for about as long as a failover can take.
const (
	failoverAttempts   = 10
	failoverRetryDelay = 2 * time.Second
)

// CallThroughFailover is like call, but retries while chains are unavailable, so request must be safe to repeat.
// It clears p before it reports a retry.
func (f *AdminFlags) CallThroughFailover(ctx context.Context, p *Progress, request func(context.Context, adminapi.Client) error) error {
	for try := 1; ; try++ {
		err := f.Call(ctx, request)
		if !errors.Is(err, adminapi.ErrUnavailable) || try == failoverAttempts {
			return err
		}
		p.Clear()
		fmt.Fprintf(f.Env.Stderr, "retrying: %s\n", phrase.Printable(err.Error(), ""))
		select {
		case <-ctx.Done():
			return err
		case <-time.After(failoverRetryDelay):
		}
	}
}
