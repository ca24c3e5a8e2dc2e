package operator

import (
	"sync"

	"catena/cmd/internal/admin/status"
	"catena/cmd/internal/manage/adminapi"
)

// knownPaths remembers the directories of stores. Only a store's node knows its path, which matters most when that node is down.
type knownPaths struct {
	byStore sync.Map // from the text of an id to a string
}

func (k *knownPaths) remember(views *status.ClusterView) {
	for _, n := range views.Nodes {
		for id, s := range n.Stores {
			k.byStore.Store(id.String(), s.Path)
		}
	}
}

// fill sets LastPath of the stores without a path.
func (k *knownPaths) fill(stores []adminapi.Store) {
	for i, s := range stores {
		if path, ok := k.byStore.Load(s.ID); ok && s.Path == "" {
			stores[i].LastPath = path.(string)
		}
	}
}
