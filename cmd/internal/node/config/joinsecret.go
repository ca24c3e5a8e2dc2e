package config

import (
	"fmt"
	"strings"

	"catena/cmd/internal/base/input"
)

// ReadJoinSecret returns the present content of JoinSecretFile, or JoinSecret if there is no such setting.
func (c Config) ReadJoinSecret(readFile func(string) ([]byte, error)) (string, error) {
	if c.JoinSecretFile == "" {
		return c.JoinSecret, nil
	}
	b, err := readFile(c.JoinSecretFile)
	if err != nil {
		return "", fmt.Errorf("join-secret-file: %w", err)
	}
	secret := strings.TrimSpace(input.Decode(b))
	if len(secret) < minJoinSecret {
		return "", fmt.Errorf("join-secret-file: %s has %d characters, but needs at least %d random ones", c.JoinSecretFile, len(secret), minJoinSecret)
	}
	return secret, nil
}
