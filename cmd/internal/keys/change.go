package keys

// Secrets returns the cluster secret, which seals, followed by all others that may have sealed something.
func (k Keys) Secrets() [][32]byte { return [][32]byte{k.ClusterSecret} }

// Current returns the keys in use.
func (k Keys) Current() Keys { return k }
