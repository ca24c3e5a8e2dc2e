package state

import "catena/chain"

// LayoutForecast is what a cluster holds and survives once the planner has nothing left to do.
type LayoutForecast struct {
	Layout LayoutSpec `json:"layout"`
	// Free is the size of the large objects that still fit, also those that get copies because no group has room for them.
	// Total adds the size of the present objects.
	Total int64 `json:"total_bytes"`
	Free  int64 `json:"free_bytes"`
	// Survives is for the objects that are stored in Layout, and for the index.
	Survives Survival `json:"survives"`
	// Unusable has the space that stays free in the end, for each store of which that is most. An SSD that is kept for the index is left out.
	Unusable map[chain.StoreID]int64 `json:"unusable,omitempty"`
	// Obstacle is nil if all copies, conversions and removals can end.
	Obstacle *Obstacle `json:"obstacle,omitempty"`
}

// Survival names the losses that a cluster survives, whichever disks or host they hit. Stores on one disk are lost together.
type Survival struct {
	// Disks is the number of lost disks that all objects survive.
	Disks int `json:"disks"`
	// ServingDisks is the number of lost disks with which the cluster goes on without `catena recover`. It is at most Disks.
	ServingDisks int `json:"serving_disks"`
	// Host and ServingHost are the same for the loss of one host. Both are false with only one host.
	Host        bool `json:"host,omitempty"`
	ServingHost bool `json:"serving_host,omitempty"`
}

// ObstacleKind is a reason why the planner's work cannot end by itself.
type ObstacleKind string

const (
	// TooFewDisks means that the layout needs more stores than work and stay. Has and Needs count stores.
	TooFewDisks ObstacleKind = "too_few_disks"
	// DiskTooSmall means that Store must take a share of the data that does not fit. Has and Needs are the space that a store can use.
	DiskTooSmall ObstacleKind = "disk_too_small"
	// NoRoom means that the stores together cannot hold the data. Has is the size of the objects that fit, and Needs that of all objects.
	NoRoom ObstacleKind = "no_room"
	// DiskAway means that the work needs Store, which does not serve, or another disk in its place.
	DiskAway ObstacleKind = "disk_away"
	// NoPlace means that the stores with room are in the wrong failure domains, or too few. Reason says more.
	NoPlace ObstacleKind = "no_place"
)

// Obstacle is why the planner's work cannot end by itself.
type Obstacle struct {
	Kind  ObstacleKind  `json:"kind"`
	Store chain.StoreID `json:"store,omitzero"`
	Has   int64         `json:"has,omitempty"`
	Needs int64         `json:"needs,omitempty"`
	// Reason is the planner's account of the first chain that waits.
	Reason string `json:"reason,omitempty"`
	// MayEndByConversion is set if a conversion might end the obstacle, whether or not one runs. The masters know only the sizes
	// of chains. So they do not see a conversion of copies, and they count a converted object twice until its old chunks are freed.
	MayEndByConversion bool `json:"may_end_by_conversion,omitempty"`
}

// LayoutQuery asks for the best layout.
type LayoutQuery struct {
	// Survive is the number of lost disks to survive. If it is nil, the protection follows the disks.
	Survive *int `json:"survive,omitempty"`
	// Without has the stores to do without.
	Without []chain.StoreID `json:"without,omitempty"`
	// Keep is SetLayout.Keep.
	Keep []chain.Code `json:"keep,omitempty"`
}

// LayoutAdvice compares the present layout with the best one.
type LayoutAdvice struct {
	// Present is the forecast without any change. Best is the one after the SetLayout with its layout and the query's stores and codes.
	Present LayoutForecast `json:"present"`
	Best    LayoutForecast `json:"best"`
	// IsBetter is set if Best is worth the conversion: it survives more or holds a tenth more, or the query or an obstacle rules out Present.
	IsBetter bool `json:"better,omitempty"`
}
