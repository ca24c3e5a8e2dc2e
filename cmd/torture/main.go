package main

import (
	"context"
	"fmt"
	"os"

	"catena/cmd/internal/rig/process/siege"
	"catena/cmd/internal/rig/process/torture"
)

// attackers is the argument with which a siege starts this program to run the attacks.
const attackers = "attackers"

func main() {
	if len(os.Args) == 2 && os.Args[1] == attackers {
		if err := siege.Follow(os.Stdin, os.Stdout); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		return
	}
	os.Exit(torture.Main(os.Args[1:], os.Stdout, os.Stderr, append([]torture.Mode{
		{Name: "kill", Rounds: 200, CanCode: true, CanRepair: true, CanNotify: true, Run: torture.Kill},
		{Name: "kill-lose", Rounds: 10, CanCode: true, Run: torture.KillAndLose},
		{Name: "stopped", Rounds: 2, Run: torture.RemoveStopped},
		{Name: "damage", Rounds: 1000, Run: torture.Damage},
		{Name: "siege", Run: besiege},
	}, torture.ClusterModes()...)))
}

func besiege(ctx context.Context, cfg torture.Config, rounds int) (torture.Result, error) {
	self, err := os.Executable()
	if err != nil {
		return torture.Result{}, err
	}
	cfg.Attackers = []string{self, attackers}
	return torture.Siege(ctx, cfg, rounds)
}
