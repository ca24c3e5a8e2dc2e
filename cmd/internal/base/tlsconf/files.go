package tlsconf

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"catena/cmd/internal/base/input"
)

// PollEvery is the interval between two checks of the files.
const PollEvery = time.Minute

// Config configures Load.
type Config struct {
	// CertFile and KeyFile are PEM files. Required.
	CertFile, KeyFile string
	Log               *slog.Logger
	// ReadFile reads a file. The default is input.ReadFile.
	ReadFile func(string) ([]byte, error)
	// Renew returns the files to use from then on, with a new pair if the current one expires soon. Watch calls
	// it in this case, and if it cannot read the current files. It is nil if the operator renews the files.
	Renew func() (Made, error)
	// IsAwake returns false while the disk of the files may sleep. Watch then reads them only after a signal. It may be nil.
	IsAwake func() bool
}

// Files is a certificate that is reloaded when its files change. Only Watch uses the fields other than current.
type Files struct {
	cfg     Config
	current atomic.Pointer[tls.Certificate]
	// renewed is when Watch last called Renew.
	renewed time.Time
	// warned is when Watch last logged that the certificate expires.
	warned time.Time
	// unreadable is set if the files could not be read the last time.
	unreadable bool
	// cert and key are the last contents of the files, valid or not, so that an invalid pair is
	// reported only once.
	cert, key []byte
}

// Load reads certificate and key from the files.
func Load(cfg Config) (*Files, error) {
	if cfg.ReadFile == nil {
		cfg.ReadFile = input.ReadFile
	}
	f := &Files{cfg: cfg}
	if _, err := f.reload(); err != nil {
		return nil, err
	}
	return f, nil
}

// reload reads the files. changed reports whether a new pair is in use.
func (f *Files) reload() (changed bool, err error) {
	cert, errC := f.cfg.ReadFile(f.cfg.CertFile)
	key, errK := f.cfg.ReadFile(f.cfg.KeyFile)
	err = errors.Join(errC, errK)
	if f.unreadable = err != nil; f.unreadable {
		return false, fmt.Errorf("tls: %w", err)
	}
	if f.cert != nil && bytes.Equal(cert, f.cert) && bytes.Equal(key, f.key) {
		return false, nil
	}
	f.cert, f.key = cert, key
	keyText := input.Decode(key)
	pair, err := tls.X509KeyPair([]byte(input.Decode(cert)), []byte(keyText))
	if err != nil && strings.Contains(keyText, "ENCRYPTED") { // in the type of the block, or in its header
		return false, fmt.Errorf("tls: key %s is encrypted: write it without its passphrase, with `openssl pkey -in %[1]s -out NEW`", f.cfg.KeyFile)
	}
	if err != nil {
		return false, fmt.Errorf("tls: certificate %s and key %s: %w", f.cfg.CertFile, f.cfg.KeyFile, err)
	}
	f.current.Store(&pair)
	return true, nil
}

// reloadOrLog reloads the files. If there is an error, it logs the error and keeps the old pair.
func (f *Files) reloadOrLog() {
	changed, err := f.reload()
	switch {
	case err != nil:
		f.cfg.Log.Error("cannot reload certificate; the old one stays in use", "err", err)
	case changed:
		leaf := f.current.Load().Leaf
		f.cfg.Log.Info("certificate reloaded", "file", f.cfg.CertFile, "subject", leaf.Subject.String(), "until", leaf.NotAfter)
	}
}

// renewEvery is the minimum interval between two attempts to renew the certificate.
const renewEvery = time.Hour

func (f *Files) renewIfDue() {
	end := f.Expiry()
	due := f.unreadable || time.Until(end) <= renewBefore
	if f.cfg.Renew == nil || !due || time.Since(f.renewed) < renewEvery {
		return
	}
	f.renewed = time.Now()
	made, err := f.cfg.Renew()
	if err != nil {
		f.cfg.Log.Error("cannot renew certificate", "file", f.cfg.CertFile, "until", end, "err", err)
		return
	}
	f.cfg.CertFile, f.cfg.KeyFile = made.CertFile, made.KeyFile // in another directory if the disk has failed
}

// Expiry returns when the current certificate expires.
func (f *Files) Expiry() time.Time { return f.current.Load().Leaf.NotAfter }

const (
	// warnBefore is how long before its end a certificate is reported, but at most a tenth of its life. Automatic
	// renewals come earlier than that.
	warnBefore = 7 * 24 * time.Hour
	warnEvery  = time.Hour
)

func (f *Files) warnIfExpiring() {
	leaf := f.current.Load().Leaf
	left := time.Until(leaf.NotAfter)
	if left > min(warnBefore, leaf.NotAfter.Sub(leaf.NotBefore)/10) || time.Since(f.warned) < warnEvery {
		return
	}
	f.warned = time.Now()
	if left <= 0 {
		f.cfg.Log.Error("certificate has expired, so clients refuse it; replace its files, no restart is needed", "file", f.cfg.CertFile, "until", leaf.NotAfter)
		return
	}
	f.cfg.Log.Warn("certificate expires soon; replace its files, no restart is needed", "file", f.cfg.CertFile, "until", leaf.NotAfter)
}

// Watch reloads the files every PollEvery, and whenever it receives from hup, until ctx ends. It logs a certificate that
// expires.
func (f *Files) Watch(ctx context.Context, hup <-chan os.Signal) {
	t := time.NewTicker(PollEvery)
	defer t.Stop()
	for {
		f.warnIfExpiring()
		select {
		case <-t.C:
			if f.cfg.IsAwake != nil && !f.cfg.IsAwake() {
				continue
			}
		case <-hup:
		case <-ctx.Done():
			return
		}
		f.renewIfDue()
		f.reloadOrLog()
	}
}

// TLS returns a server configuration that always uses the current pair. It leaves out the curves P-384 and
// P-521. Clients support a faster one, and a handshake with P-521 costs the server ten
// times as much, which needs no key and almost no work from an attacker.
func (f *Files) TLS() *tls.Config {
	return &tls.Config{
		MinVersion:       tls.VersionTLS12,
		CurvePreferences: []tls.CurveID{tls.X25519MLKEM768, tls.X25519, tls.CurveP256},
		GetCertificate:   func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return f.current.Load(), nil },
	}
}
