package server

import (
	"crypto/x509"
	"errors"
	"fmt"

	"github.com/prometheus/client_golang/prometheus"

	"catena/cmd/internal/base/input"
	"catena/cmd/internal/minio/mc"
	"catena/cmd/internal/node/config"
	"catena/cmd/internal/people"
	"catena/cmd/internal/people/ldapdir"
	"catena/s3api/iam"
	"catena/s3api/iam/webid"
)

// newPeople returns the service that signs people in. It needs runBesideDirectory.
func (g *gateway) newPeople(directory *iam.Directory, issuer webid.Access) (*people.Service, error) {
	c := g.srv.Config
	hostCAs, err := withHostCAs(c.EventCAs)
	if err != nil {
		return nil, err
	}
	ldap := ldapdir.Client{LDAP: c.LDAP, RootCAs: hostCAs}
	if c.LDAP.CA != "" {
		if ldap.RootCAs, err = readCAs(c.LDAP.CA); err != nil {
			return nil, fmt.Errorf("ldap-ca: %w", err)
		}
	}
	if len(c.LDAP.URLs) > 0 && (c.LDAP.IsInsecure || c.LDAP.SkipsVerify) {
		g.srv.Log.Warn("passwords may reach the LDAP directory without verified TLS, so others on the network can read them")
	}
	service := people.New(people.Config{
		Directory: directory, LDAP: ldap, OpenID: c.OpenIDProviders(), Lapse: c.OpenIDLapse,
		StandardPolicy: mc.CannedPolicy, Log: g.srv.Log,
		OpenIDCAs: func(provider config.ConsoleOIDC) *x509.CertPool {
			if issuer.RootCAs != nil && provider.Issuer == issuer.Issuer {
				return issuer.RootCAs
			}
			return hostCAs
		},
	})
	unchecked := flagGauge("catena_s3_people_unchecked", "1 while a provider of people is down, empty or misconfigured. Those who leave then keep their access.",
		func() bool { return len(service.Report().Problems) > 0 })
	lapsing := prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "catena_s3_people_lapsing", Help: "People whose keys are in use, and pause within a week unless they sign in through OpenID.",
	}, func() float64 { return float64(len(service.Report().Lapsing)) })
	return service, errors.Join(g.srv.Metrics.Register(unchecked), g.srv.Metrics.Register(lapsing))
}

// withHostCAs returns the host's CAs and those in PEM, or nil if there are none of the second kind.
func withHostCAs(pem []byte) (*x509.CertPool, error) {
	if len(pem) == 0 {
		return nil, nil
	}
	pool, err := x509.SystemCertPool()
	if err != nil {
		return nil, fmt.Errorf("read the host's CAs: %w", err)
	}
	pool.AppendCertsFromPEM(pem)
	return pool, nil
}

func readCAs(path string) (*x509.CertPool, error) {
	pem, err := input.ReadText(path)
	if err != nil {
		return nil, err
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM([]byte(pem)) {
		return nil, fmt.Errorf("%s has no PEM certificate", path)
	}
	return pool, nil
}
