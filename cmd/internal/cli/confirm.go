package cli

import (
	"bufio"
	"fmt"
	"strings"
)

// Confirm asks whether to go on, and reports whether the answer is yes. The end of the input is no answer.
func (env Env) Confirm() bool {
	fmt.Fprint(env.Stderr, "\nGo on? Type yes: ")
	answer := ""
	if env.Stdin != nil {
		answer, _ = bufio.NewReader(env.Stdin).ReadString('\n') // an error leaves what was typed
	}
	if word := strings.ToLower(strings.TrimSpace(answer)); word != "yes" && word != "y" {
		fmt.Fprintln(env.Stderr)
		return false
	}
	return true
}
