//go:build census

package operator

import (
	"encoding/json"
	"net/http"
	"runtime"
	"slices"
	"strconv"

	"catena/chain"
	"catena/cmd/internal/node/census"
	"catena/objectd/store"
)

func init() { runtime.MemProfileRate = census.HeapSampling }

// WithCensus adds the paths of package census to the admin API, for torture tests. It needs no credentials.
func WithCensus(api http.Handler, o *Operator) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == census.HeapPath {
			_ = json.NewEncoder(w).Encode(census.ReadHeap()) // the client notices a short body
			return
		}
		if r.URL.Path == census.GoroutinesPath {
			_ = json.NewEncoder(w).Encode(census.ReadGoroutines())
			return
		}
		if r.URL.Path != census.Path {
			api.ServeHTTP(w, r)
			return
		}
		srv := o.server.Load()
		if srv == nil || srv.Node == nil {
			http.Error(w, "no stores", http.StatusServiceUnavailable)
			return
		}
		known, _ := strconv.ParseUint(r.URL.Query().Get("known"), 10, 64) // 0 asks for any map
		body, err := srv.encodeCensus(r.URL.Query()["skip"], known)
		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		_, _ = w.Write(body) // the client notices a short body
	})
}

// encodeCensus lists the chunks of all stores but those in skip. It adds the map if that is newer than the known version.
func (srv *Server) encodeCensus(skip []string, known uint64) ([]byte, error) {
	s := census.Report{Stores: map[chain.StoreID]census.Replicas{}}
	err := srv.Node.UseStores(func(id chain.StoreID, st *store.Store) error {
		if slices.Contains(skip, id.String()) {
			return nil
		}
		found, err := census.List(st)
		s.Stores[id] = found
		return err
	})
	if err != nil {
		return nil, err
	}
	// The map is read last, so that it names every joiner that has a chunk.
	if m := srv.Map(); m != nil && m.Version > known {
		s.Map = m
	}
	return s.Encode()
}
