package server

import (
	"fmt"
	"strings"

	"catena/cmd/internal/base/input"
	"catena/cmd/internal/node/config"
	"catena/s3api/iam/webid"
)

// issuerAccess returns the settings of --oidc-issuer. It reads both files, so that a mistake shows at the start.
func issuerAccess(c config.Config) (webid.Access, error) {
	a := webid.Access{Issuer: c.OIDCIssuer, KeysURL: c.OIDCKeysURL}
	if c.OIDCTokenFile != "" {
		a.Token = func() (string, error) { return readBearerToken(c.OIDCTokenFile) }
		if _, err := a.Token(); err != nil {
			return a, fmt.Errorf("oidc-token-file: %w", err)
		}
	}
	if c.OIDCCA != "" {
		var err error
		if a.RootCAs, err = readCAs(c.OIDCCA); err != nil {
			return a, fmt.Errorf("oidc-ca: %w", err)
		}
	}
	return a, nil
}

func readBearerToken(path string) (string, error) {
	text, err := input.ReadText(path)
	if err != nil {
		return "", err
	}
	words := strings.Fields(text)
	if len(words) != 1 {
		return "", fmt.Errorf("%s must have the token and nothing else", path)
	}
	return words[0], nil
}
