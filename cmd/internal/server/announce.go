package server

import (
	"fmt"
	"io"
	"net"
	"path/filepath"
	"time"

	"catena/chain"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/base/tlsconf"
	"catena/cmd/internal/node/config"
	"catena/cmd/internal/node/datadir"
	"catena/cmd/internal/secrets/keys"
)

// This file tells a person at a terminal that the server is up, and how to reach it.

// quietStart is how long a first start may take before the terminal gets its log after all.
const quietStart = 10 * time.Second

// isFounder reports whether this start creates a cluster.
func isFounder(set *datadir.Set) bool { return set.Plan().Fresh && !set.Record().Joined }

// announce logs that the server is up, and describes it on a terminal. Neither gets the secret key.
func announce(p Process, c config.Config, set *datadir.Set, k keys.Decision) {
	if !c.Roles.HasAny(chain.RoleGateway) {
		p.Log.Info("serving the cluster", "roles", c.Roles.String(), "admin", c.Admin)
		return
	}
	dir := set.Dirs()[0]
	p.Log.Info("serving S3", "s3", c.S3, "console", consoleURL(c), "admin", c.Admin, "access_key", k.Keys.Access, "keys", string(k.Source),
		"keys_file", filepath.Join(dir, keys.FileName))
	p.HeldLog.Discard()
	if p.Terminal == nil {
		return
	}
	printAddresses(p.Terminal, c, dir)
	if isFounder(set) {
		printFirstSteps(p.Terminal, c, dir)
	}
}

func printAddresses(w io.Writer, c config.Config, dir string) {
	rows := [][]string{{"S3", s3URL(c)}, {"Console", consoleURL(c)}}
	if c.ConsoleAddress != "" || c.ConsoleURL != "" || !c.Console { // otherwise the console has this address
		rows = append(rows, []string{"Admin API", clientAddress(c.Admin)})
	}
	if c.Website.Address != "" {
		rows = append(rows, []string{"Websites", c.Website.Address})
	}
	rows = append(rows, []string{"Keys", "run: catena keys " + phrase.ShellQuote(dir)})
	fmt.Fprintf(w, "\nCatena is serving S3. Ctrl-C stops it.\n%s\n", phrase.FormatTable("  ", rows))
}

func printFirstSteps(w io.Writer, c config.Config, dir string) {
	fmt.Fprintf(w, "Try it in another terminal:\n  eval \"$(catena keys %s)\"\n", phrase.ShellQuote(dir))
	fmt.Fprintf(w, "  export AWS_ENDPOINT_URL=%s AWS_DEFAULT_REGION=%s\n", s3URL(c), c.Region)
	if c.TLSSelfSigned {
		fmt.Fprintf(w, "  export AWS_CA_BUNDLE=%s\n", phrase.ShellQuote(filepath.Join(dir, tlsconf.SelfSignedCert)))
	}
	fmt.Fprint(w, "  aws s3 mb s3://first\n\n")
}

// s3URL returns the address of S3 for a client on this machine.
func s3URL(c config.Config) string {
	if c.TLSCert != "" || c.TLSSelfSigned {
		return "https://" + clientAddress(c.S3[0])
	}
	return "http://" + clientAddress(c.S3[0])
}

// clientAddress returns a listen address as a client on this machine can use it. An unspecified
// address becomes 127.0.0.1 and not localhost: for a host name, SDKs put the bucket in it.
func clientAddress(addr string) string {
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return addr
	}
	if ip := net.ParseIP(host); host == "" || ip != nil && ip.IsUnspecified() {
		host = "127.0.0.1"
	}
	return net.JoinHostPort(host, port)
}
