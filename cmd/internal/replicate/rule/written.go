package rule

// Written is the form in which a client of S3 has written the rules of a replication. The rules alone decide what is copied.
type Written struct {
	// Document is a ReplicationConfiguration with only these rules.
	Document string `json:"document"`
	// Positions has the index of each rule in the client's document, which may have had other targets.
	Positions []int `json:"positions"`
}
