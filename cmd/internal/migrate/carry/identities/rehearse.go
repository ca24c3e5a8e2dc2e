package identities

import (
	"context"
	"fmt"
	"maps"
	"slices"
)

// rehearse asks the server which of the planned writes IAM's limits would refuse, and adds those to a copy of the refusals.
func (p *planner) rehearse(ctx context.Context) error {
	rehearsal := p.iam.Rehearse()
	p.iam = rehearsal.Remote
	for _, t := range slices.Concat(p.tasks[:]...) {
		t.checkNeeds()
		if t.problem != "" {
			continue
		}
		for _, s := range t.steps {
			rehearsal.Label = t.describe(s)
			// A removal checks that the earlier writes have happened, which in a rehearsal they have not.
			if err := s.do(ctx); err != nil && s.revocation == "" {
				return fmt.Errorf("%s: %w", rehearsal.Label, err)
			}
		}
	}
	refused, unchecked, err := rehearsal.Run(ctx)
	if err != nil {
		return err
	}
	p.Refusals = maps.Clone(p.Refusals)
	for _, r := range refused {
		p.Refusals[r.Label] = refusalPrefix + r.Reason
	}
	if unchecked > 0 {
		p.Note(fmt.Sprintf("%d changes to users and policies could not be checked against IAM's limits.", unchecked))
	}
	return nil
}
