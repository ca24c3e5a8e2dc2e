package minioenv

import (
	"cmp"
	"errors"

	"catena/cmd/internal/base/input"
	"catena/cmd/internal/node/config"
	"catena/cmd/internal/secrets/keys"
)

// applyRootKey sets the root key for encryption, unless Catena's own settings name one.
func (t *translation) applyRootKey() {
	const name, fileName = "MINIO_KMS_SECRET_KEY", "MINIO_KMS_SECRET_KEY_FILE"
	switch key, path := t.unused.take(name), t.unused.take(fileName); {
	case key == "" && path == "":
	case t.hasOwnRootKey():
		t.warn("%s has no effect: another setting has the KMS root key", name)
	case key != "" && path != "":
		t.errs = append(t.errs, errors.New("both "+name+" and "+fileName+" are set: use one"))
	case key != "":
		t.set("kms-key", "environment "+name, key)
	default:
		t.set("kms-key-file", "environment "+fileName, findFile(path))
	}
}

func (t *translation) hasOwnRootKey() bool {
	k := t.own.RootKey
	return cmp.Or(k.Key, k.KeyFile, k.Vault.Key) != ""
}

// RootKeyAdapter returns an adapter for commands that read a keys file. It translates only the root key for encryption.
func RootKeyAdapter(environ input.Env) config.Adapter {
	return func(own config.Loaded, _ func() keys.Keys) ([]config.Adapted, []string, error) {
		t := translation{own: own, unused: newVariables(environ)}
		// Most directories need no root key, and the others say so.
		if own.MinIOVariables != "off" && t.unused.readEnvFile() == nil {
			t.applyRootKey()
		}
		return t.values, nil, errors.Join(t.errs...)
	}
}
