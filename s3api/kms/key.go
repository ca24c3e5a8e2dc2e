package kms

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
)

// Every account has these keys. They are created on first use.
const (
	// S3Key is the name of the key for SSE-S3. Clients cannot name it.
	S3Key = "aws/sse-s3"
	// DefaultKey is the name of the key for SSE-KMS without a key id.
	DefaultKey = "aws/s3"
)

// Errors of this package wrap one of these, or else an error of Config.Records or of the context. Their texts may be shown to clients.
var (
	ErrInvalidName  = errors.New("invalid name of a KMS key")
	ErrNotFound     = errors.New("no such KMS key")
	ErrExists       = errors.New("the KMS key exists already")
	ErrDisabled     = errors.New("the KMS key is disabled")
	ErrForeign      = errors.New("the KMS key belongs to another account")
	ErrNeedsUpgrade = errors.New("encryption needs `catena upgrade`")
	// ErrUnavailable means that the root key is wrong, missing or unreachable, or that the record of a named key cannot be read.
	// The object is intact.
	ErrUnavailable = errors.New("encryption key unavailable")
	// ErrAltered means that the named key is available, but a sealed data key or its binding has changed.
	ErrAltered = errors.New("the sealed data key is not authentic")
)

func unavailable(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrUnavailable, fmt.Sprintf(format, args...))
}

// Key identifies a named key.
type Key struct {
	// Account is the id of 12 digits.
	Account string `json:"account"`
	Name    string `json:"name"`
}

// ARN returns the key's id in Amazon's form.
func (k Key) ARN(region string) string {
	return "arn:aws:kms:" + region + ":" + k.Account + ":key/" + k.Name
}

func (k Key) fail(kind error) error { return fmt.Errorf("%w: %s", kind, k.Name) }

var keyName = regexp.MustCompile(`^\w[\w./-]*$`)

const maxName = 256

// CheckName returns an error unless an operator may create a key with this name.
func CheckName(name string) error {
	switch {
	case len(name) > maxName || !keyName.MatchString(name):
		return fmt.Errorf("%w: %.60q: want up to %d letters, digits and characters of _./-, but none of ./- first", ErrInvalidName, name, maxName)
	case strings.HasPrefix(name, "aws/"), strings.HasPrefix(name, "alias/"):
		return fmt.Errorf("%w: %s: the prefixes aws/ and alias/ are reserved", ErrInvalidName, name)
	}
	return nil
}

// Parse returns the key of an account that a client means by id: NAME, alias/NAME, the ARN of either in any region, or
// arn:aws:kms:NAME. The empty id means DefaultKey. The key need not exist.
func Parse(account, id string) (Key, error) {
	name, isARN := strings.CutPrefix(id, "arn:aws:kms:")
	if isARN && strings.Count(name, ":") == 2 {
		parts := strings.Split(name, ":")
		if parts[1] != "" && parts[1] != account {
			return Key{}, ErrForeign
		}
		name = strings.TrimPrefix(parts[2], "key/")
	}
	if name = strings.TrimPrefix(name, "alias/"); id == "" || name == DefaultKey {
		return Key{account, DefaultKey}, nil
	}
	if err := CheckName(name); err != nil {
		return Key{}, err
	}
	return Key{account, name}, nil
}
