package cluster

import "time"

func showMigration(r request) error {
	return r.render("migration", fields{"Now": time.Now()})
}
