package adminapi

import "catena/chain"

// LayoutAdvice compares the present layout with the best one.
type LayoutAdvice struct {
	Present LayoutForecast `json:"present"` // if nothing is changed
	Best    LayoutForecast `json:"best"`    // after `catena layout apply`
	// IsBetter is true if `best` is worth the conversion: it survives more or holds a tenth more, or the request or an obstacle rules out `present`.
	IsBetter bool `json:"better"`
}

// LayoutForecast is what the cluster holds and survives once all repairs, moves and conversions have ended.
type LayoutForecast struct {
	Code   chain.Code `json:"code,omitzero"` // how large objects are stored; omitted for copies
	Copies int        `json:"copies"`        // the number of copies of the index, and of objects that are not coded
	// SSDs is `index` if large objects stay off the SSDs, and `shared` if these take some, but keep room for the index. Otherwise it is omitted.
	SSDs     chain.SSDUse `json:"ssds,omitempty"`
	Total    int64        `json:"total_bytes"` // the size of the present objects, plus `free_bytes`
	Free     int64        `json:"free_bytes"`  // the size of the large objects that still fit
	Survives Survival     `json:"survives"`
	Obstacle *Obstacle    `json:"obstacle,omitempty"` // omitted if the work can end
	// Unusable has the bytes that stay free because the other disks are full first, by store. It lists only stores of which that is more than half.
	Unusable map[string]int64 `json:"unusable_bytes,omitempty"`
}

// Survival names the losses that the cluster survives, whichever disks or host they hit. Directories on one disk are lost together.
type Survival struct {
	Disks        int  `json:"disks"`         // the number of lost disks that all objects survive
	ServingDisks int  `json:"serving_disks"` // the number with which the cluster goes on without `catena recover`
	Host         bool `json:"host"`          // whether all objects survive the loss of a host
	ServingHost  bool `json:"serving_host"`  // whether the cluster then goes on without `catena recover`
}

// Obstacle is why repairs, moves or conversions cannot end by themselves.
type Obstacle struct {
	Kind  string `json:"kind"`            // `too_few_disks`, `disk_too_small`, `no_room`, `disk_away` or `no_place`
	Store string `json:"store,omitempty"` // the store that is too small or away
	// Has is the number of disks for `too_few_disks`, the size of the disk for `disk_too_small`, and the size of the objects that fit for `no_room`.
	Has    int64  `json:"has,omitempty"`
	Needs  int64  `json:"needs,omitempty"` // what `has` would have to be
	Cause  string `json:"cause"`           // a sentence with these numbers, for people
	Remedy string `json:"remedy"`          // a sentence on what would help, for people
}
