package guess

import "catena/s3api/sigv4"

// IsLong reports whether a secret is too long to be guessed over a network. Guesses then never delay its owner, even from the same address.
func IsLong(secret string) bool { return len(secret) >= 20 }

// Store passes on the lookups for one request, and notes whether its signature can be a guess.
type Store struct {
	sigv4.CredentialStore
	// Key is the first access key that was found with a short secret, or "".
	Key string
}

// Lookup implements sigv4.CredentialStore.
func (s *Store) Lookup(accessKey, token string) (sigv4.Credential, error) {
	c, err := s.CredentialStore.Lookup(accessKey, token)
	if err == nil && s.Key == "" && !IsLong(c.SecretKey) {
		s.Key = accessKey
	}
	return c, err
}
