package config

import (
	"time"

	"catena/cmd/internal/base/input"
)

// minUploadExpiry is twice the interval at which a gateway reports a slow part.
const minUploadExpiry = 10 * time.Second

// OptionalDuration is a time for which 0 differs from no value.
type OptionalDuration struct {
	time.Duration
	IsSet bool
}

type optionalDuration OptionalDuration

func (v *optionalDuration) Set(s string) error {
	if s == "" {
		*v = optionalDuration{}
		return nil
	}
	err := (*duration)(&v.Duration).Set(s)
	v.IsSet = err == nil
	return err
}

func (v *optionalDuration) String() string {
	if !v.IsSet {
		return ""
	}
	return v.Duration.String()
}

func (v *optionalDuration) Type() string { return "duration" }

func (c Config) checkUploadExpiry() []error {
	if d := c.UploadExpiry.Duration; d != 0 && d < minUploadExpiry {
		return []error{input.Invalid("upload-expiry", "%s is neither 0 nor at least %s", d, minUploadExpiry)}
	}
	return nil
}
