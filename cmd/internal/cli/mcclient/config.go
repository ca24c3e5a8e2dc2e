package mcclient

import (
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"

	"catena/cmd/internal/base/input"
	"catena/cmd/internal/cli"
)

// alias is a server with its keys, as MinIO's client stores it in config.json.
type alias struct {
	URL          string `json:"url"`
	AccessKey    string `json:"accessKey"`
	SecretKey    string `json:"secretKey"`
	SessionToken string `json:"sessionToken,omitempty"`
	API          string `json:"api"`
	Path         string `json:"path"`
	// These are kept for MinIO's client, which may share the file.
	License string `json:"license,omitempty"`
	APIKey  string `json:"apiKey,omitempty"`
}

const (
	hostVariable = "MC_HOST_"
	// fallbackVariable names the folder for a user who cannot have ~/.mc. The image sets it, because it runs under any uid.
	fallbackVariable = "MC_FALLBACK_DIR"
)

var aliasName = regexp.MustCompile(`^[a-zA-Z][a-zA-Z0-9_-]*$`)

// configuration finds the aliases and the trusted CAs, in the environment and in a folder that MinIO's client may share.
//
// Invariant: it caches nothing, so each call sees the flags and the files as they are then.
type configuration struct {
	env cli.Env
	// dir is the folder that the user has named; empty for the default.
	dir string
}

// folder returns the folder of the configuration.
func (c *configuration) folder() string {
	if c.dir != "" {
		return c.dir
	}
	inHome, fallback := filepath.Join("/", c.env.Environ.Get("HOME"), ".mc"), c.env.Environ.Get(fallbackVariable)
	if fallback == "" {
		return inHome
	}
	if input.Exists(fallback) { // it is mounted, or an earlier command has needed it
		return fallback
	}
	err := os.MkdirAll(inHome, 0o700)
	if err != nil {
		return fallback
	}
	return inHome
}

// isAbsent reports whether a file of the configuration does not exist for this user. Under an arbitrary uid, HOME may be another's.
func (c *configuration) isAbsent(err error) bool {
	if errors.Is(err, fs.ErrPermission) {
		_, err = os.ReadDir(c.folder())
		return err != nil
	}
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR)
}

// loadAliases returns the stored aliases. It also works on a read-only file system.
func (c *configuration) loadAliases() (map[string]alias, error) {
	name := filepath.Join(c.folder(), "config.json")
	data, err := os.ReadFile(name)
	if c.isAbsent(err) {
		return map[string]alias{}, nil
	}
	if err != nil {
		return nil, err
	}
	var file struct{ Aliases, Hosts map[string]alias } // version 9 of the file has hosts
	if json.Unmarshal(data, &file) != nil {            // the cause may quote a secret
		return nil, fmt.Errorf("%s is not a JSON file with aliases: correct or remove it", name)
	}
	switch {
	case file.Aliases != nil:
		return file.Aliases, nil
	case file.Hosts != nil:
		return file.Hosts, nil
	}
	return map[string]alias{}, nil
}

// saveAliases replaces the file atomically, with one that only its owner can read.
func (c *configuration) saveAliases(aliases map[string]alias) error {
	data, _ := json.MarshalIndent(object{"version": "10", "aliases": aliases}, "", "\t") // it has only strings
	err := os.MkdirAll(c.folder(), 0o700)
	if err == nil {
		err = replaceFile(c.folder(), "config.json", 0o600, strings.NewReader(string(data)))
	}
	if err != nil {
		return fmt.Errorf("save the aliases: %w; set MC_CONFIG_DIR to a writable folder, or define the alias in %sNAME", err, hostVariable)
	}
	return nil
}

// findAlias returns an alias from the environment, or else from the file.
func (c *configuration) findAlias(name string) (a alias, found bool, err error) {
	if !aliasName.MatchString(name) {
		return a, false, nil
	}
	if value := c.env.Environ.Get(hostVariable + name); value != "" {
		return parseHostVariable(value), true, nil
	}
	aliases, err := c.loadAliases()
	a, found = aliases[name]
	return a, found, err
}

func (c *configuration) caFolder() string { return filepath.Join(c.folder(), "certs", "CAs") }

// trustedCAs returns the system's CAs and those in certs/CAs.
func (c *configuration) trustedCAs() (*x509.CertPool, error) {
	pool, err := x509.SystemCertPool()
	if err != nil {
		pool = x509.NewCertPool()
	}
	dir := c.caFolder()
	files, err := os.ReadDir(dir)
	if err != nil && !c.isAbsent(err) {
		return nil, err
	}
	for _, f := range files {
		pem, err := os.ReadFile(filepath.Join(dir, f.Name()))
		if errors.Is(err, os.ErrPermission) {
			c.env.Warn(err.Error())
		}
		pool.AppendCertsFromPEM(pem) // a mounted secret also has folders and keys
	}
	return pool, nil
}

// parseHostVariable parses SCHEME://ACCESS:SECRET[:TOKEN]@HOST. The keys are not escaped, and may contain @ and /.
func parseHostVariable(value string) alias {
	scheme, rest, _ := strings.Cut(value, "://")
	at := strings.LastIndex(rest, "@")
	a := alias{URL: scheme + "://" + rest[at+1:], API: "s3v4", Path: "auto"}
	a.AccessKey, rest, _ = strings.Cut(rest[:max(at, 0)], ":")
	a.SecretKey, a.SessionToken, _ = strings.Cut(rest, ":")
	return a
}

// parseURL parses the URL of a server. Its error does not quote the text, which may contain a secret.
func parseURL(text string) (*url.URL, error) {
	u, err := url.Parse(strings.TrimRight(text, "/"))
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || *u != (url.URL{Scheme: u.Scheme, Host: u.Host}) {
		return nil, errors.New("want a URL like http://HOST:9000 or https://HOST, without a path")
	}
	return u, nil
}

func noAlias(name string) error {
	return fmt.Errorf("there is no alias %q: define it with `mc alias set`, or in %sNAME", name, hostVariable)
}
