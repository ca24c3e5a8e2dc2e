package guess

import "catena/s3api/sigv4"

// generatedLength is the length of the secrets that Catena generates. One of that length is not guessed over a network.
const generatedLength = 40

// Store passes on the lookups for one request, and notes whether its signature can be a guess.
type Store struct {
	sigv4.CredentialStore
	// Key is the first access key that was found with a short secret, or "".
	Key string
}

// Lookup implements sigv4.CredentialStore.
func (s *Store) Lookup(accessKey, token string) (sigv4.Credential, error) {
	c, err := s.CredentialStore.Lookup(accessKey, token)
	if err == nil && s.Key == "" && len(c.SecretKey) < generatedLength {
		s.Key = accessKey
	}
	return c, err
}
