package main

import (
	"os"

	"catena/cmd/internal/torture"
)

func main() {
	os.Exit(torture.Main(os.Args[1:], os.Stdout, os.Stderr, []torture.Mode{
		{Name: "cut", Campaign: "powercut", Rounds: 30, CanCode: true, Run: torture.CutAll},
		{Name: "cut-one", Campaign: "powercut-one", Rounds: 30, CanCode: true, Run: torture.CutOne},
		{Name: "running", Campaign: "lost-running", Rounds: 2, Run: torture.LoseRunning},
		{Name: "fill", Campaign: "fill", Rounds: 20, Run: torture.Fill},
		{Name: "churn", Campaign: "churn", Run: torture.Churn},
	}))
}
