package life

import (
	"context"
	"crypto/rand"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/rig/load"
)

// checkLastCopies follows the newest write of each key from place to place. A place that does not answer still has what it had.
func (h *history) checkLastCopies() {
	for o, w := range h.newest {
		if !w.isAcknowledged || w.isDeletion() {
			continue
		}
		var left []*place
		for _, p := range h.places() {
			got, isListed := p.view.versions[w]
			_, hasAnswered := p.view.hasBucket[o.bucket]
			_, isKept := p.view.keptAs(w)
			isTarget := p == &h.target.place
			switch {
			case isTarget && w.mayLeaveTarget:
				delete(w.places, p)
			case got.isReadable, isKept:
				w.places[p] = true
			case w.places[p] && hasAnswered && !isListed && (isTarget || p.view.kept != nil):
				left = append(left, p)
			}
		}
		isElsewhere := len(left) < len(w.places)
		for _, p := range left {
			if isElsewhere {
				delete(w.places, p)
				continue
			}
			kept, _ := p.view.keptAs(w)
			h.suspect(lastCopyStays, fmt.Sprintf("%s of %s", w, o), moment, "%s had it, and now shows %s. It keeps it: %q", p.name, p.view.current[o], kept)
		}
	}
}

// forget excuses all that a site has lost through a fault, or with the operator's consent. The next survey finds what it still has.
func (h *history) forget(s *site) {
	for _, w := range h.writes {
		delete(w.places, &s.place)
	}
	for _, p := range h.protections {
		delete(p.sites, s)
	}
	s.view, s.moments, s.lastFault, h.hadFault = view{}, nil, time.Now(), true
	clear(s.targeted)
}

// checkTarget compares each key at the target with the newest state that it has had there.
func (h *history) checkTarget() {
	for o, got := range h.target.view.current {
		had := h.target.reached[o]
		switch {
		case got.write == nil && had != nil && !had.isDeletion():
			h.target.reached[o] = h.deletionAfter(had)
		case got.write != nil:
			if had != nil && got.write.id < had.id && !had.mayLeaveTarget && !got.write.isRestored {
				h.report(targetAdvances, o.String(), "%s has replaced the later %s", got.write, had)
			}
			h.target.reached[o] = got.write
		}
	}
}

// protection is a legal hold, a retention, or the revocation of a key. Nobody ends one.
type protection struct {
	// name is the key of the object, or the access key.
	kind, name string
	isInForce  func(*site) (is, isKnown bool)
	// sites has an entry for each site that knows the object or the key. It is true once the protection was in force there.
	sites map[*site]bool
	// isWaived is set once the operator has agreed to return to older settings.
	isWaived bool
}

func (h *history) checkProtections() {
	for _, p := range h.protections {
		for _, s := range h.sites {
			if p.isWaived || !s.isUp() || s.needsRecovery {
				continue
			}
			was, isFamiliar := p.sites[s]
			switch is, isKnown := p.isInForce(s); {
			case !isKnown, is && !isFamiliar: // a site also refuses a key that it has never had
			case is, !was:
				p.sites[s] = is
			case strings.Contains(s.told+s.peer.told, p.name) || s.mentions(p.name):
				p.sites[s] = false
			default:
				h.suspect(protectionStays, p.kind+" of "+p.name, moment, "%s had it, and has dropped it without a word", s.name)
			}
		}
	}
}

func (h *history) waiveProtections() {
	for _, p := range h.protections {
		p.isWaived = true
	}
}

// mentions reports whether the site names something where its operator looks.
func (s *site) mentions(name string) bool {
	return slices.ContainsFunc([]string{"status", "replicate site", "replicate kept list --only-copies"}, func(command string) bool {
		return strings.Contains(s.ask(command).text(), name)
	})
}

// checkOldAdmins tries replaced and copied admin credentials. Whoever manages the users of its first account can make an operator.
func (h *history) checkOldAdmins(s *site) {
	if !s.isFresh {
		return
	}
	ctx, cancel := context.WithTimeout(h.ctx, readTimeout)
	defer cancel()
	for _, k := range slices.Concat(s.oldAdmins, s.peer.oldAdmins, []keys{s.peer.admin()}) {
		operator := adminapi.Client{Addr: s.options.Admin, Access: k.Access, Secret: k.Secret, Now: time.Now}
		if _, err := adminapi.OpSite.Call(ctx, operator, adminapi.SiteRequest{}); err == nil {
			h.suspect(oldAdminIsDead, s.name, moment, "%s operates it", k.Access)
		}
	}
	for _, k := range s.oldAdmins {
		g := load.Gateway{Address: s.address, AccessKey: k.Access, SecretKey: k.Secret, Transport: transport}
		if h.reported[subject{oldAdminIsDead, s.name}] {
			return
		}
		if _, err := g.CallIAM(ctx, "CreateUser", "UserName", rand.Text()); err == nil {
			h.suspect(oldAdminIsDead, s.name, moment, "%s creates users in its first account", k.Access)
		}
	}
}

// checkHealing expects a site to repair the bytes that it has failed to read, while the other site has them and nothing is in the way.
func (h *history) checkHealing(s *site) {
	source, standby := s, s.peer
	if s.isStandby() {
		source, standby = s.peer, s
	}
	isStopped := slices.ContainsFunc(source.copies, func(c adminapi.ReplicationStatus) bool {
		return c.Site != "" && (c.State == adminapi.ReplicationHeld || c.State == adminapi.ReplicationPaused)
	})
	if !source.isWell() || !standby.isWell() || !standby.follows() || source.sourceState() != adminapi.SiteSending || isStopped {
		return
	}
	for o, got := range s.view.current {
		if other := s.peer.view.current[o]; got.isDamaged && other.isReadable && other.write == got.write && !source.role.Source.NeedsPairing {
			h.suspect(damageHeals, s.name, 2*patience, "it cannot read %s of %s, which %s can", got.write, o, s.peer.name)
		}
	}
}

// checkEndedCopies expects a warning for each bucket that the operator believes to be copied, and that is not.
func (h *history) checkEndedCopies(s *site) {
	for bucket := range s.targeted {
		isCopied := slices.ContainsFunc(s.copies, func(c adminapi.ReplicationStatus) bool {
			return c.Bucket == bucket && c.Site == "" && c.State != adminapi.ReplicationInactive
		})
		if has, hasAnswered := s.view.hasBucket[bucket]; hasAnswered && !has && s.isStandby() {
			delete(s.targeted, bucket) // the copy has ended with its bucket, and a standby keeps no record of such a one
		}
		name := bucket + " at " + s.name
		if isCopied || !s.isFresh || !s.isWritable() || !s.view.hasBucket[bucket] || h.reported[subject{endIsReported, name}] {
			continue
		}
		isWaiting := slices.ContainsFunc(s.role.Waiting, func(t adminapi.WaitingTarget) bool { return slices.Contains(t.Buckets, bucket) })
		if status := s.ask("status").text(); strings.Contains(status, bucket) || isWaiting && strings.Contains(status, "replicate targets") {
			delete(s.targeted, bucket)
		} else {
			h.suspect(endIsReported, name, patience, "it is no longer copied, and the status does not name it")
		}
	}
}

// isRefused reports whether a site refuses a key.
func (s *site) isRefused(k keys) (is, isKnown bool) {
	r := send(s.h.ctx, k, http.MethodGet, "http://"+s.address+"/", nil)
	return r.status == http.StatusForbidden, r.status == http.StatusForbidden || r.isOK()
}
