package status

import (
	"fmt"
	"strings"

	"catena/chain"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/manage/adminapi"
)

// This file prints the facts about erasure coding. Positions are chains for the masters, but operators see only their groups.

// ClassText describes which objects are coded.
func ClassText(code chain.Code, isDefault bool, bound chain.Bound) string {
	if isDefault {
		return fmt.Sprintf("new files of %s or more are coded with %s by default", phrase.FormatSize(bound.Bytes()), code)
	}
	return fmt.Sprintf("files get copies by default, and those of the class STANDARD_IA are coded with %s from %s on", code, phrase.FormatSize(bound.Bytes()))
}

// PrintCoding prints the state of the groups and the settings, and the findings about them.
func PrintCoding(b *strings.Builder, st adminapi.Status) {
	printCoding(b, st)
	b.WriteString(findingsText("", filter(FindingsOf(st), func(f Finding) bool {
		return f.Kind == KindMoving || f.Kind == "not_spread" || f.Kind == "host_loss"
	})))
}

func printCoding(b *strings.Builder, st adminapi.Status) {
	c := st.Coding
	if c == nil {
		return
	}
	fmt.Fprintf(b, "coding: %d of %d groups are complete%s%s\n", c.Groups-c.Degraded, c.Groups,
		when(c.Unreadable > c.GivenUp, fmt.Sprintf(", %d cannot be read", c.Unreadable-c.GivenUp)),
		when(c.GivenUp > 0, fmt.Sprintf(", %d were given up and take no files", c.GivenUp)))
	for _, code := range c.Codes {
		if margin, ok := c.Margins[code.String()]; ok && margin >= 0 && c.Groups > 0 {
			fmt.Fprintf(b, "  files coded with %s survive the loss of %s\n", code, phrase.CountOf(margin, when(margin < int(code.M), "more ")+"shard"))
		}
	}
	for _, code := range c.Unwritable {
		fmt.Fprintf(b, "  no group of %s is complete, so new files get copies, and are converted later\n", code)
	}
	printLines(b, "  ",
		when(c.Degraded > 0, fmt.Sprintf("shards are missing from %s%s (%s), including chunks of recently deleted files",
			when(c.Uncounted > 0, "at least "), phrase.CountText(c.ChunksBelow, "chunk", "chunks"), phrase.FormatSize(c.BytesBelow))),
		when(c.Rebuilding > 0, "missing shards are being rebuilt"),
		when(!c.Code.IsZero(), ClassText(c.Code, c.IsDefault, chain.Bound(c.MinSize))+"; ")+"the index has "+copiesText(c.TabletFactor),
		when(c.MarkingBuckets > 0, "conversion: more versions may follow in "+phrase.CountOf(c.MarkingBuckets, "bucket")),
	)
	if c.Objects != nil {
		fmt.Fprintf(b, "  %s%s\n", CodedObjectsText(c.Objects), when(hasUnreleasedLoss(st.Forced), ", including any that `catena lost` lists"))
	}
}

// CodedObjectsText lists the counts in one line. Apart from the coded objects, it omits those that are 0.
func CodedObjectsText(o *adminapi.CodedObjects) string {
	text := fmt.Sprintf("files: %d coded (%s)", o.Coded.Objects, phrase.FormatSize(o.Coded.Bytes))
	add := func(t adminapi.Tally, what string) {
		if t.Objects > 0 {
			text += fmt.Sprintf(", %d %s (%s)", t.Objects, what, phrase.FormatSize(t.Bytes))
		}
	}
	add(o.ToCode, "waiting to be coded")
	add(o.ToReplicate, "waiting to get copies")
	add(o.Small, "too small to code and kept in copies")
	add(o.Replicated, "in copies")
	return text
}
