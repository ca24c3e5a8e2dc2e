package minioenv

import (
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"catena/cmd/internal/base/input"
	"catena/cmd/internal/secrets/keys"
)

const (
	prefix = "MINIO_"
	// secretsDir is where Docker mounts secrets. A _FILE variable may have only the name of one.
	secretsDir = "/run/secrets"
)

// variables has MinIO's variables that are not empty, by their full names.
type variables map[string]string

// serviceVariable matches what Kubernetes sets in every pod for a service whose name begins with minio.
var serviceVariable = regexp.MustCompile(`^\w+_(?:SERVICE_HOST=|SERVICE_PORT|PORT_\d+_TCP|PORT=tcp://)`)

// imageDefaults are set by MinIO's image, and name files that need not exist. Tools that replace the image of a container keep them.
var imageDefaults = []string{
	"MINIO_ROOT_USER_FILE=access_key", "MINIO_ROOT_PASSWORD_FILE=secret_key", "MINIO_ACCESS_KEY_FILE=access_key",
	"MINIO_SECRET_KEY_FILE=secret_key", "MINIO_KMS_SECRET_KEY_FILE=kms_master_key", "MINIO_CONFIG_ENV_FILE=config.env",
}

func newVariables(environ []string) variables {
	v := variables{}
	v.add(environ)
	return v
}

// add applies items of the form NAME=VALUE.
func (v variables) add(items []string) {
	for _, item := range items {
		switch name, value, _ := strings.Cut(item, "="); {
		case !strings.HasPrefix(name, prefix), serviceVariable.MatchString(item):
		case value == "", slices.Contains(imageDefaults, item) && !input.Exists(findFile(value)):
			delete(v, name)
		default:
			v[name] = value
		}
	}
}

// take removes a variable, and returns its value or "".
func (v variables) take(name string) string {
	value := v[name]
	delete(v, name)
	return value
}

func (v variables) names() []string { return slices.Sorted(maps.Keys(v)) }

// findFile returns the path for the value of a _FILE variable.
func findFile(name string) string {
	if secret := filepath.Join(secretsDir, name); !filepath.IsAbs(name) && input.Exists(secret) {
		return secret
	}
	return name
}

const maxEnvFile = 1 << 20

// readEnvFile adds the variables of MINIO_CONFIG_ENV_FILE. As in MinIO, they replace those of the environment.
func (v variables) readEnvFile() error {
	const name = "MINIO_CONFIG_ENV_FILE"
	path := v.take(name)
	if path == "" {
		return nil
	}
	file, err := input.ReadUpTo(findFile(path), maxEnvFile)
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	items, err := parseEnvFile(input.Decode(file))
	if err != nil {
		return fmt.Errorf("%s: %s: %w", name, path, err)
	}
	v.add(items)
	return nil
}

// assignment matches a line with a value in either kind of quotes, or in none. Only after quotes does # begin a comment.
var assignment = regexp.MustCompile(`^(?:export\s+)?(\w+)\s*=\s*(?:(?:"(.*?)"|'(.*?)')(?:\s+#.*)?|([^"'\s].*)?)$`)

// parseEnvFile returns the assignments of a file as NAME=VALUE. Unlike a shell or a dotenv library, it expands neither $ nor \,
// because MinIO does not, and passwords have them.
func parseEnvFile(text string) (items []string, err error) {
	for i, line := range strings.Split(text, "\n") {
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
			continue
		}
		switch m, odd := assignment.FindStringSubmatch(line), input.OddCharacter(line); {
		case m == nil && odd != "":
			return nil, fmt.Errorf("line %d has %s", i+1, odd)
		case m == nil:
			return nil, fmt.Errorf(`line %d: want NAME=VALUE or NAME="VALUE"`, i+1)
		case strings.Contains(m[4], " #"), strings.Contains(m[4], "\t#"): // a comment for a shell, but not for systemd
			return nil, fmt.Errorf("line %d: put the value in quotes, to show whether # begins a comment", i+1)
		default:
			items = append(items, m[1]+"="+m[2]+m[3]+m[4])
		}
	}
	return items, nil
}

// keyNames has the variables of the root's keys, and then their older names. Each also has a _FILE form.
var keyNames = [][2]string{{"MINIO_ROOT_USER", "MINIO_ROOT_PASSWORD"}, {"MINIO_ACCESS_KEY", "MINIO_SECRET_KEY"}}

// takeKeys removes the variables that give the root's keys, and returns the keys and the names. Both are zero if there are none.
func (v variables) takeKeys() (pair keys.Pair, from [2]string, err error) {
	for _, names := range keyNames {
		var errAccess, errSecret error
		pair.Access, from[0], errAccess = v.takeSecret(names[0])
		pair.Secret, from[1], errSecret = v.takeSecret(names[1])
		switch err := errors.Join(errAccess, errSecret); {
		case err != nil:
			return keys.Pair{}, from, err
		case (pair.Access == "") != (pair.Secret == ""):
			return keys.Pair{}, from, fmt.Errorf("%s and %s belong together: set both, because Catena has no default for either", names[0], names[1])
		case !pair.IsZero():
			return pair, from, nil
		}
	}
	return keys.Pair{}, [2]string{}, nil
}

// takeSecret removes the _FILE form of a variable, or else the variable. It returns the secret, and the name that it removed.
func (v variables) takeSecret(name string) (secret, from string, err error) {
	from = name + "_FILE"
	path := v.take(from)
	if path == "" {
		return v.take(name), name, nil
	}
	text, err := input.ReadText(findFile(path))
	if err != nil {
		return "", from, fmt.Errorf("%s: %w", from, err)
	}
	if secret = strings.TrimSpace(text); secret == "" {
		return "", from, fmt.Errorf("%s: %s is empty", from, path)
	}
	return secret, from, nil
}

// RootKeys returns the root's keys from MinIO's variables, or a zero pair.
func RootKeys(environ input.Env) (keys.Pair, error) {
	v := newVariables(environ)
	if err := v.readEnvFile(); err != nil {
		return keys.Pair{}, err
	}
	pair, _, err := v.takeKeys()
	return pair, err
}
