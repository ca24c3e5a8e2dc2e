package status

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"catena/chain"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/secrets/rootkey"
	"catena/s3api/kms"
)

// KeysView is what a master or a gateway knows about the root key.
type KeysView struct {
	// State is zero without a gateway.
	kms.State
	// Own is the id of the root key that its settings select.
	Own string
	// OwnProblem is why it cannot use that key, and Problem why it cannot use the named keys.
	OwnProblem, Problem string
	Token               rootkey.TokenState `json:",omitzero"`
	// MissingFile is the result of rootkey.Set.MissingFile.
	MissingFile string `json:",omitempty"`
}

// HasProblem reports whether the node cannot use some key.
func (v KeysView) HasProblem() bool { return v.OwnProblem != "" || v.Problem != "" }

// IsMoving reports whether some named key is not sealed by the node's own root key.
func (v KeysView) IsMoving() bool { return v.Root != "" && v.Root != v.Own || v.Pending > 0 }

// addEncryption leaves the status alone while the cluster neither uses encryption nor has an outside key.
func addEncryption(out *adminapi.Status, views *ClusterView, m *chain.Map) {
	all := map[chain.NodeID]KeysView{}
	for id, v := range views.Nodes {
		all[id] = v.Keys
	}
	if e := MergeKeys(all, m); e.Keys > 0 || e.Outside || len(e.Problems)+len(e.Notes)+len(e.TokenWarnings)+len(e.MissingFiles) > 0 {
		out.Encryption = e
	}
}

// MergeKeys combines the views of the nodes. m may be nil.
func MergeKeys(views map[chain.NodeID]KeysView, m *chain.Map) *adminapi.Encryption {
	ids := slices.SortedFunc(maps.Keys(views), func(a, b chain.NodeID) int { return cmp.Compare(a.String(), b.String()) })
	var newest KeysView
	for _, id := range ids {
		v := views[id]
		if cmp.Or(v.Epoch-newest.Epoch, v.Keys-newest.Keys, newest.Pending-v.Pending) > 0 || newest.Own == "" {
			newest = v
		}
	}
	e := &adminapi.Encryption{RootKey: cmp.Or(newest.Root, newest.Own), Keys: newest.Keys, Pending: newest.Pending, Lost: newest.Lost}
	e.Where, e.Outside = rootkey.Place(e.RootKey)
	isMixed := false
	for _, id := range ids {
		addToken(e, NameInMap(m, id), views[id])
		if file := views[id].MissingFile; file != "" {
			e.MissingFiles = append(e.MissingFiles, NameInMap(m, id)+": "+phrase.Printable(file, ""))
		}
		switch v := views[id]; {
		case v.HasProblem():
			e.Problems = append(e.Problems, NameInMap(m, id)+": "+phrase.Printable(cmp.Or(v.OwnProblem, v.Problem), ""))
		case kms.IsLocal(v.Own) && !e.Outside: // a new cluster secret needs no settings
		case v.Own != "" && v.Own != e.RootKey:
			e.Notes, isMixed = append(e.Notes, fmt.Sprintf("%s is set to the KMS root key %s", NameInMap(m, id), v.Own)), true
		}
	}
	if isMixed {
		e.Notes = append(e.Notes, "give all masters and gateways the same KMS root key; the named keys move to it once all gateways run with it")
	}
	if e.Pending > 0 {
		e.Notes = append(e.Notes, fmt.Sprintf("keep the previous KMS root key: %s must still move", phrase.CountOf(e.Pending, "record")))
	}
	if e.Outside && m != nil && m.Feature < chain.FeatureEncryption {
		e.Notes = append(e.Notes, "the KMS root key protects nothing until you run `catena upgrade`")
	}
	return e
}

// addToken describes the end of a node's token for Vault, unless the token is renewed without one.
func addToken(e *adminapi.Encryption, node string, v KeysView) {
	t := v.Token
	line := fmt.Sprintf("%s: the token for Vault ends at %s, because %s", node, t.End.UTC().Format(time.RFC3339), phrase.Printable(t.Reason, ""))
	switch {
	case t.EndsSoon:
		e.TokenWarnings = append(e.TokenWarnings, line)
	case !t.End.IsZero():
		e.TokenNotes = append(e.TokenNotes, line)
	case t.IsUnknown && !v.HasProblem(): // Vault refuses an invalid token in the same way
		e.TokenNotes = append(e.TokenNotes, node+": the token for Vault can neither look itself up nor be renewed, so nothing warns before it ends")
	}
}

// NameInMap names the host of a node. The id is zero without a network, and m may be nil.
func NameInMap(m *chain.Map, id chain.NodeID) string {
	switch {
	case id.IsZero():
		return "this server"
	case m == nil || m.Node(id) == nil:
		return fmt.Sprintf("host %.8s", id)
	}
	return fmt.Sprintf("host %s (%.8s)", m.Node(id).Host, id)
}

// EncryptionText returns the facts and the findings about the root key. e may be nil.
func EncryptionText(e *adminapi.Encryption) string {
	var b strings.Builder
	printEncryption(&b, e)
	return b.String() + findingsText("", keyFindings(e))
}

func printEncryption(b *strings.Builder, e *adminapi.Encryption) {
	if e == nil {
		return
	}
	printLines(b, "encryption: ", when(e.RootKey != "", fmt.Sprintf("%s; the KMS root key %s is %s", phrase.CountOf(e.Keys, "named key"), e.RootKey, e.Where)))
	printLines(b, "  encrypt-all is ", e.EncryptAll)
	for _, name := range e.Absent {
		fmt.Fprintf(b, "  %s does not respond, and may still need an earlier KMS root key\n", name)
	}
}

// keyFindings returns the findings about the root key. e may be nil.
func keyFindings(e *adminapi.Encryption) (out findings) {
	e = cmp.Or(e, &adminapi.Encryption{})
	out.addIf(len(e.Problems) > 0, Finding{
		Kind: "key_unavailable", Level: Danger, Title: "An encryption key is unavailable.", Lines: e.Problems,
		Step: "Bring the key back. The files are intact: see docs/kms.md#when-a-key-is-unavailable.",
	})
	out.addIf(len(e.MissingFiles) > 0, Finding{
		Kind: "key_file_gone", Level: Danger, Title: "The file of the KMS root key is gone.", Lines: e.MissingFiles,
		Step: "Put the file back before a restart. If you have no copy, do not restart, and download the encrypted files now.",
	})
	out.addIf(len(e.TokenWarnings) > 0, Finding{
		Kind: "token_ends_soon", Level: Warning, Title: "The token for Vault ends soon.", Lines: e.TokenWarnings,
		Step: "Replace the token, or encrypted files will fail, and a host that restarts refuses all requests: see docs/kms.md#the-token.",
	})
	out.addIf(len(e.Notes) > 0, Finding{Kind: "key_change", Level: Warning, Title: "The change of the KMS root key is not complete.", Lines: sentences(e.Notes...)})
	out.addIf(e.Lost > 0, Finding{
		Kind: "key_lost", Level: Warning, IsStanding: true, Title: "Files that were encrypted under a lost KMS root key cannot be read.",
		Details: []string{fmt.Sprintf("The objects of %s cannot be read, because their KMS root key was given up.", phrase.CountOf(e.Lost, "key version"))},
	})
	out.addIf(len(e.TokenNotes) > 0, Finding{Kind: "token_may_end", Level: Notice, Title: "The token for Vault may end.", Lines: e.TokenNotes})
	out.addIf(kms.IsLocal(e.RootKey), Finding{
		Kind: "key_beside_data", Level: Notice, Title: "The KMS root key is on the same disks as the data, so a stolen disk has it too.",
		Step: "Keep it in a file with `--kms-key-file`, or in Vault: see docs/kms.md.",
	})
	return out
}

func hasKeyProblems(st adminapi.Status) bool {
	return st.Encryption != nil && len(st.Encryption.Problems) > 0
}
