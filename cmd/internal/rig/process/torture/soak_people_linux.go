package torture

import (
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"

	"catena/cmd/internal/rig/load"
	"catena/cmd/internal/rig/process/directory"
	"catena/cmd/internal/rig/process/harness"
)

// The people of a soak. The first one stays. The name of the second is given to a new person after each departure.
const stayer, leaver, personPassword = "ann", "bo", "Tr0ubadour & horse"

// accessKey is a permanent key.
type accessKey struct {
	ID     string `xml:"CreateAccessKeyResult>AccessKey>AccessKeyId"`
	Secret string `xml:"CreateAccessKeyResult>AccessKey>SecretAccessKey"`
}

// at returns a client of a gateway that signs with the key.
func (k accessKey) at(g load.Gateway) load.Gateway {
	g.AccessKey, g.SecretKey = k.ID, k.Secret
	return g
}

// directoryEnv returns the variables of the servers at both sites.
func (s *soak) directoryEnv() []string {
	return append(s.directory.Env(), "CATENA_LDAP_CHECK_INTERVAL=3s")
}

// admitPeople lets both people use all buckets, and gives the load the key of the one who stays.
func (s *soak) admitPeople(ctx context.Context) error {
	group := directory.Group("staff", directory.Person(stayer, "").DN, directory.Person(leaver, "").DN)
	if err := s.directory.Create(group); err != nil {
		return err
	}
	_, err := s.survivor.Run(ctx, "group", "add", "staff", "--provider-group", "ldap:"+group.DN, "--policy", "readwrite", "--bucket", "*")
	if err != nil {
		return err
	}
	s.personKey, err = s.addPerson(ctx, stayer)
	return err
}

// addPerson adds a person to the directory, who signs in and makes a key. It waits until the key works at both sites.
func (s *soak) addPerson(ctx context.Context, name string) (key accessKey, err error) {
	if err := s.directory.Create(directory.Person(name, personPassword)); err != nil {
		return key, err
	}
	g := s.survivor.Gateway()
	identity := credentials.LDAPIdentity{STSEndpoint: "http://" + g.Address, LDAPUsername: name, LDAPPassword: personPassword}
	session, err := identity.RetrieveWithCredContext(&credentials.CredContext{Client: &http.Client{Transport: g.Transport, Timeout: time.Minute}})
	if err != nil {
		return key, fmt.Errorf("torture: sign %s in: %w", name, err)
	}
	g.AccessKey, g.SecretKey, g.SessionToken = session.AccessKeyID, session.SecretAccessKey, session.SessionToken
	body, err := g.CallIAM(ctx, "CreateAccessKey")
	if err != nil {
		return key, err
	}
	if err := xml.Unmarshal(body, &key); err != nil {
		return key, err
	}
	return key, s.cluster.Poll(ctx, "a new key works", catchUpWithin, func(ctx context.Context) error { return s.checkKey(ctx, key, true) })
}

// withDeparture is an extraFault at whose start a person leaves the directory. Their key must end.
func (s *soak) withDeparture(ctx context.Context, during func() error) error {
	key, err := s.addPerson(ctx, leaver)
	if err != nil {
		return err
	}
	s.cluster.Logf("%s leaves the directory", leaver)
	if err := s.directory.Remove(directory.Person(leaver, "").DN); err != nil {
		return err
	}
	if err := during(); err != nil {
		return err
	}
	s.endedKeys = append(s.endedKeys, key)
	return s.cluster.Poll(ctx, "the key has ended", catchUpWithin, func(ctx context.Context) error { return s.checkKey(ctx, key, false) })
}

// checkPeople returns an error unless exactly the key of the person who stays works.
func (s *soak) checkPeople(ctx context.Context) error {
	errs := []error{s.checkKey(ctx, s.personKey, true)}
	for _, key := range s.endedKeys {
		errs = append(errs, s.checkKey(ctx, key, false))
	}
	return errors.Join(errs...)
}

// checkKey returns an error unless all gateways of both sites list a bucket for a key that works, or refuse one that does not.
func (s *soak) checkKey(ctx context.Context, key accessKey, works bool) error {
	for _, n := range append([]*harness.Node{s.standby.Node}, s.cluster.Nodes...) {
		_, _, err := key.at(n.Gateway()).Request(ctx, http.MethodGet, "/"+s.cluster.Buckets[0]+"?max-keys=1", nil, nil)
		switch {
		case err == nil && !works:
			return fmt.Errorf("torture: %s accepts the key of a person who has left", n.Name)
		case err != nil && (works || load.StatusOf(err) != http.StatusForbidden):
			return fmt.Errorf("torture: use a person's key at %s: %w", n.Name, err)
		}
	}
	return nil
}
