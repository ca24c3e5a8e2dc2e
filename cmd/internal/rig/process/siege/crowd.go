package siege

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
)

// Crowd is an attack that runs in its own process. If thousands of connections shared a
// scheduler and a heap with the clients, latencies would say more about the attackers than about
// the server. Each process also has its own limit of open files.
type Crowd struct {
	Target Target
	Attack string // a name for Find
	Source string // the loopback address that it comes from
}

// Run starts the program, which must call Follow, with the lowest priority, because real attackers
// do not use the server's processors. It returns the report once ctx has ended.
func (c Crowd) Run(ctx context.Context, program ...string) (r Report, err error) {
	order, err := json.Marshal(c)
	if err != nil {
		return r, fmt.Errorf("siege: start %s: %w", c.Attack, err)
	}
	var out bytes.Buffer
	cmd := exec.Command("nice", append([]string{"-n", "19"}, program...)...)
	cmd.Stdout, cmd.Stderr = &out, os.Stderr
	in, err := cmd.StdinPipe()
	if err != nil {
		return r, fmt.Errorf("siege: start %s: %w", c.Attack, err)
	}
	if err := cmd.Start(); err != nil {
		return r, fmt.Errorf("siege: start %s: %w", c.Attack, err)
	}
	_, _ = in.Write(order) // if it fails, so does the program
	defer context.AfterFunc(ctx, func() { in.Close() })()
	if err := cmd.Wait(); err != nil {
		return r, fmt.Errorf("siege: run %s: %w", c.Attack, err)
	}
	if err := json.Unmarshal(out.Bytes(), &r); err != nil {
		return r, fmt.Errorf("siege: report of %s: %w", c.Attack, err)
	}
	r.Processor = cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	return r, nil
}

// Follow reads a Crowd, attacks until the input ends, and writes the report. The input also ends
// if the process that started this one dies.
func Follow(in io.Reader, out io.Writer) error {
	var c Crowd
	if err := json.NewDecoder(in).Decode(&c); err != nil {
		return fmt.Errorf("siege: read order: %w", err)
	}
	a, err := Find(c.Attack)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	go func() {
		_, _ = io.Copy(io.Discard, in) // an error ends the attack too
		cancel()
	}()
	return json.NewEncoder(out).Encode(a.Run(ctx, c.Target.From(c.Source)))
}
