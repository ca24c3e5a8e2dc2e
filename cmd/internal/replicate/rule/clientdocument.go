package rule

// ClientDocument is the XML in which an S3 client has set the rules of a replication. It is kept so that the client reads back what
// it wrote. The rules alone decide what is copied.
type ClientDocument struct {
	// Document is a ReplicationConfiguration with only these rules.
	Document string `json:"document"`
	// Positions has the index of each rule in the client's document, which may have had other targets.
	Positions []int `json:"positions"`
}
