package chain

// The feature levels. A level allows what a release without it would misread, ignore or stop at, so nothing may be sent or written
// above the level in the Map. Levels are stored, and never change their meaning. A new one goes at the end, and into docs/reference/releases.md.
//
// The masters raise the level by themselves up to FeatureServed when they need it, and to FeatureNodes when a single process gets
// a network. Only `catena upgrade` raises it further.
const (
	FeatureDiscard      = 1  // the commands about former members, and the fields that they set
	FeatureRotate       = 2  // a damaged tail moves to the head of its chain
	FeatureDamage       = 3  // the masters record members with damaged rows
	FeatureServed       = 4  // the masters record who has served a chain, and discard former members to make room
	FeatureStarted      = 5  // the masters record that all members of a new chain have run
	FeatureNodes        = 6  // records of nodes, and a cluster without chains
	_                   = 7  // allows nothing
	FeatureVersions     = 8  // versions, object lock, bucket settings and usage rows
	FeatureGrowth       = 9  // drains, removals, recorded moves, classes of stores, and more data chains
	FeatureSplit        = 10 // tablets split (SPLIT.md), and entries without an opID
	FeatureAccounts     = 11 // accounts, users, policies and ACLs, which older gateways would not enforce
	FeatureDisableKeys  = 12 // the generation of an account's keys, which older gateways would ignore and drop
	FeatureQuotas       = 13 // quotas, which older gateways would ignore and drop
	FeatureCoding       = 14 // coding groups and coded extents
	FeatureKeepVersions = 15 // lifecycle rules that keep noncurrent versions without an age, or more than 100
	FeatureRepair       = 16 // settings of repair, maintenance of hosts, and the rules for members that return
	FeatureKeys         = 17 // access keys with a chosen id, an expiry or a policy, which older gateways would not enforce
	FeatureCatalog      = 18 // a store lists its segments in one place, and removes chunks in batches
	FeatureEncryption   = 19 // encrypted objects, named keys, and a root key outside the data directories
	FeatureSecrets      = 20 // the secrets and the CA of a running cluster can be replaced
	FeatureImport       = 21 // versions from another server, and buckets that are being migrated
	FeatureRecovery     = 22 // a server goes on with a minority of its disks, and a cluster outlives lost chains
	FeatureCapacity     = 23 // three and four parity shards, a lower bound for coded objects, and STANDARD as the coded class
	FeatureChanges      = 24 // subscribers of buckets and their change rows, for events and replication
	FeatureWebsites     = 25 // the website setting of buckets
	FeatureLeniency     = 26 // buckets that drop the slashes at the start of keys, which older gateways would ignore and drop
	FeatureSwitch       = 27 // records of sites and targets that older gateways would ignore or drop
	FeatureLayouts      = 28 // a layout is set in one command, a code can be left, and SSDs keep room for the index
	FeatureDiskOrder    = 29 // repairs, drains and checks ask other nodes for their chunks in the order of the disk
	FeaturePeople       = 30 // people from LDAP and OpenID, whose keys older gateways would never end

	// NewestFeature is the highest level that this release supports.
	NewestFeature = FeaturePeople
)
