package config

import (
	"time"

	"catena/cmd/internal/base/input"
)

// RootKeySettings returns the names of the settings in Config.RootKey.
func RootKeySettings() (names []string) {
	for _, s := range rootKeySettings() {
		names = append(names, s.name)
	}
	return names
}

func rootKeySettings() []setting {
	return []setting{
		{name: "kms-key", noFlag: true, secret: true, usage: "KMS root key: 32 bytes in base64 or hex", value: func(c *Config) value { return (*text)(&c.RootKey.Key) }},
		{name: "kms-key-file", form: formPath, usage: "`file` with the KMS root key, on another disk than the data; by default the KMS root key is in the data directories", value: func(c *Config) value { return (*text)(&c.RootKey.KeyFile) }},
		{name: "kms-old-key-file", form: formPath, usage: "`file` with the previous KMS root key, while the cluster moves to another one", value: func(c *Config) value { return (*text)(&c.RootKey.OldKeyFile) }},
		{name: "kms-vault-address", usage: "`URL` of the Vault that has the KMS root key", value: func(c *Config) value { return (*text)(&c.RootKey.Vault.Address) }},
		{name: "kms-vault-key", usage: "`name` of the KMS root key in Vault's Transit engine", value: func(c *Config) value { return (*text)(&c.RootKey.Vault.Key) }},
		{name: "kms-vault-old-key", usage: "`name` of the previous KMS root key in Vault, while the cluster moves to another one", value: func(c *Config) value { return (*text)(&c.RootKey.Vault.OldKey) }},
		{name: "kms-vault-mount", usage: "`path` of the Transit engine, if it is not transit", value: func(c *Config) value { return (*text)(&c.RootKey.Vault.Mount) }},
		{name: "kms-vault-namespace", usage: "`namespace` of the Transit engine", value: func(c *Config) value { return (*text)(&c.RootKey.Vault.Namespace) }},
		{name: "kms-vault-token", noFlag: true, secret: true, usage: "token for Vault", value: func(c *Config) value { return (*text)(&c.RootKey.Vault.Token) }},
		{name: "kms-vault-token-file", form: formPath, usage: "`file` with the token for Vault; read for each call", value: func(c *Config) value { return (*text)(&c.RootKey.Vault.TokenFile) }},
		{name: "kms-vault-ca", form: formPath, usage: "PEM `file` with the CA of Vault's certificate", value: func(c *Config) value { return (*text)(&c.RootKey.Vault.CA) }},
	}
}

func (c Config) checkKMS() (errs []error) {
	if err := c.RootKey.Validate(); err != nil {
		errs = append(errs, err)
	}
	if c.KMSCache < time.Second || c.KMSCache > 24*time.Hour {
		errs = append(errs, input.Invalid("kms-cache", "want between 1s and 24h"))
	}
	return errs
}
