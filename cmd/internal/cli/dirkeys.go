package cli

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"catena/cmd/internal/minio/minioenv"
	"catena/cmd/internal/node/config"
	"catena/cmd/internal/secrets/keys"
	"catena/cmd/internal/secrets/rootkey"
)

// AddKeySettings is like AddSettings, and adds those of the outside root key. The help of a command lists only the most common of them.
func AddKeySettings(c *cobra.Command, env Env, only ...string) *Settings {
	s := AddSettings(c, env, append(only, config.RootKeySettings()...)...)
	s.Adapter = minioenv.RootKeyAdapter(env.Environ)
	for _, name := range config.RootKeySettings() {
		if f := c.Flag(name); f != nil {
			f.Hidden = name != "kms-key-file"
		}
	}
	return s
}

// OpenKeys opens the keys from a data directory, if they are sealed.
func OpenKeys(ctx context.Context, k keys.Keys, settings rootkey.Settings) (keys.Keys, error) {
	if !k.IsLocked() {
		return k, nil
	}
	root, err := rootkey.Load(settings)
	if err == nil {
		k, err = k.Open(ctx, root)
	}
	if err != nil {
		return keys.Keys{}, fmt.Errorf("%w\nTo read the keys in a directory, this command needs the server's kms settings: as flags, as variables, or with --config", err)
	}
	return k, nil
}
