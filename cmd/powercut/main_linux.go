package main

import (
	"os"

	"catena/cmd/internal/rig/process/torture"
)

func main() {
	os.Exit(torture.Main(os.Args[1:], os.Stdout, os.Stderr, []torture.Mode{
		{Name: "cut", Rounds: 30, CanCode: true, CanRepair: true, CanNotify: true, Run: torture.CutAll},
		{Name: "cut-one", Rounds: 30, CanCode: true, CanNotify: true, Run: torture.CutOne},
		{Name: "cut-lose", Rounds: 10, CanCode: true, Run: torture.CutAndLose},
		{Name: "running", Rounds: 2, Run: torture.LoseRunning},
		{Name: "fill", Rounds: 20, Run: torture.Fill},
		{Name: "churn", Run: torture.Churn},
	}))
}
