package crdttest

import (
	"errors"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/authority"
	"github.com/p2pnode/p2pnode/crdt/internal/seal"
)

// script is a schedule written by hand. A owns the document, B manages and C writes; X and Y are strangers. A device
// receives commits only when the script says so.
type script struct {
	*team
	a, b, c, x, y *device
}

func newScript(t *testing.T) *script {
	m := newTeam(t, 0, identities())
	s := &script{m, m.device("A1"), m.device("B1"), m.device("C1"), m.device("X1"), m.device("Y1")}
	s.invite(s.a, s.b, commit.Manage)
	s.invite(s.a, s.c, commit.Write)
	s.settle()
	return s
}

func (s *script) change(by *device, a crdt.Amendment) *record {
	s.t.Helper()
	r := s.amend(by, a)
	if r == nil {
		s.fail("the amendment by %s is refused", by.name)
	}
	return r
}

func (s *script) invite(by, d *device, role commit.Role) *record {
	s.t.Helper()
	return s.change(by, crdt.Amendment{Grants: give(d, role)})
}

// remove removes a device. A zero cut keeps all that the remover has.
func (s *script) remove(by, d *device, cut version) {
	s.t.Helper()
	s.change(by, crdt.Amendment{Remove: &crdt.Removal{Device: d.author(), Cut: s.headIDs(cut)}})
}

// expect hands every commit to every device, and checks all promises and the role of one device.
func (s *script) expect(d *device, role commit.Role) {
	s.t.Helper()
	s.settle()
	s.checkAuthority()
	s.checkSecrecy()
	s.checkConvergence()
	if got := s.b.doc.Role(d.author()); got != role {
		s.fail("%s has role %d, want %d", d.name, got, role)
	}
}

func (s *script) reads(d *device, word string, want bool) {
	s.t.Helper()
	v, _ := d.doc.Get("t")
	if text, _ := v.(string); strings.Contains(text, word) != want {
		s.fail("%s reads %q; want %q in it: %v", d.name, text, word, want)
	}
}

func TestLateWrapOpensNothingAfterRemoval(t *testing.T) {
	s := newScript(t)
	s.invite(s.b, s.x, commit.Read)
	s.write(s.c, "public") // under an epoch that X has no wrap of
	blocks, heads := s.parcel(s.a, s.all)
	s.receive(s.a, blocks, heads)
	s.remove(s.a, s.x, version{})
	s.write(s.a, "secret")
	s.pull(s.b, s.c.has)
	s.expect(s.x, commit.None)
	s.reads(s.x, "public", true)
	s.reads(s.x, "secret", false)
	s.reads(s.b, "secret", true)
}

func TestRemovalEndsConcurrentInvitation(t *testing.T) {
	s := newScript(t)
	s.invite(s.a, s.x, commit.Write)
	s.remove(s.a, s.x, version{})
	s.invite(s.b, s.x, commit.Write)
	s.expect(s.x, commit.None)
}

func TestBackdatedRemovalCanBeUndone(t *testing.T) {
	for name, undo := range map[string]func(s *script, before version){
		"by an invitation":  func(s *script, _ version) { s.invite(s.a, s.c, commit.Write) },
		"by an earlier cut": func(s *script, before version) { s.remove(s.a, s.b, before) },
	} {
		t.Run(name, func(t *testing.T) {
			s := newScript(t)
			before := s.all
			s.write(s.c, "work")
			s.pull(s.a, s.all)
			s.remove(s.b, s.c, version{})
			s.expect(s.c, commit.None)
			s.reads(s.a, "work", false)
			undo(s, before)
			s.expect(s.c, commit.Write)
			s.reads(s.a, "work", true)
		})
	}
}

func TestRecoveryUndoesStolenDevice(t *testing.T) {
	s := newScript(t)
	start, recovery, heir := s.all, s.device("R"), s.device("A2")
	s.write(s.b, "work")
	s.remove(s.a, s.b, start)
	s.invite(s.a, s.x, commit.Owner)
	s.expect(s.b, commit.None)
	s.change(recovery, crdt.Amendment{Remove: &crdt.Removal{Device: s.a.author(), Cut: s.headIDs(start)}, Grants: give(heir, commit.Owner)})
	s.expect(s.b, commit.Manage)
	s.write(heir, "secret")
	s.expect(s.x, commit.None)
	s.expect(s.a, commit.None)
	s.reads(heir, "work", true)
	s.reads(s.b, "secret", true)
	s.reads(s.a, "secret", false)
	s.reads(s.x, "secret", false)
}

func TestDemotionKeepsConcurrentEdit(t *testing.T) {
	s := newScript(t)
	s.write(s.b, "work")
	s.change(s.a, crdt.Amendment{Remove: &crdt.Removal{Device: s.b.author()}, Grants: give(s.b, commit.Write)})
	s.expect(s.b, commit.Write)
	s.reads(s.a, "work", true)
}

func TestBackdatedManagerIsNoSenior(t *testing.T) {
	s := newScript(t)
	s.invite(s.a, s.c, commit.Manage)
	s.settle()
	s.write(s.b, "later")
	s.invite(s.b, s.y, commit.Manage)
	s.invite(s.c, s.x, commit.Manage)
	s.settle()
	removal := crdt.Amendment{Remove: &crdt.Removal{Device: s.y.author()}}
	if s.amend(s.x, removal) != nil {
		t.Error("Amend lets a manager remove a manager")
	}
	s.forgeAmendment(s.x, s.all, removal, "")
	s.expect(s.y, commit.Manage)
}

func TestRemovingPersonRemovesLinkedDevice(t *testing.T) {
	s := newScript(t)
	phone := s.device("C2")
	s.invite(s.c, phone, commit.Write)
	if s.amend(s.c, crdt.Amendment{Grants: give(s.x, commit.Read)}) != nil {
		t.Error("a writer has invited another person")
	}
	s.expect(phone, commit.Write)
	s.change(s.b, crdt.Amendment{Remove: &crdt.Removal{Person: s.c.card.Person}})
	s.expect(phone, commit.None)
	s.expect(s.c, commit.None)
}

func TestGuestsStayIfRemoverHasSeenThem(t *testing.T) {
	s := newScript(t)
	s.invite(s.b, s.x, commit.Write)
	s.pull(s.a, s.all)
	s.pull(s.x, s.all)
	s.write(s.x, "work")
	s.remove(s.a, s.b, version{})
	s.expect(s.x, commit.Write)
	s.reads(s.a, "work", true)
}

func TestUnseenGuestsAreVoidUntilInvitedAgain(t *testing.T) {
	s := newScript(t)
	s.invite(s.b, s.x, commit.Write)
	s.pull(s.x, s.all)
	s.write(s.x, "work")
	s.remove(s.a, s.b, version{})
	s.expect(s.x, commit.None)
	s.reads(s.a, "work", false)
	s.invite(s.a, s.x, commit.Write)
	s.expect(s.x, commit.Write)
	s.reads(s.a, "work", true)
}

func TestVoidRemovalRestoresReader(t *testing.T) {
	s := newScript(t)
	s.invite(s.a, s.x, commit.Read)
	s.settle()
	s.remove(s.b, s.x, version{})
	s.pull(s.c, s.all)
	s.write(s.c, "meanwhile")
	s.remove(s.a, s.b, version{})
	s.write(s.a, "afterwards")
	s.expect(s.x, commit.Read)
	s.reads(s.x, "meanwhile", true)
	s.reads(s.x, "afterwards", true)
}

// lockOut has a liar edit under an epoch whose wrap for the victim is garbage.
func (s *script) lockOut(liar, victim *device) {
	liar.lies = true
	r := s.forgeEpoch(liar, s.all, func(to *device) bool { return to == victim })
	s.forgeEdit(liar, r.past(), r.control.Epoch)
}

func TestGarbageWrapIsReplacedAfterRemoval(t *testing.T) {
	s := newScript(t)
	s.invite(s.a, s.x, commit.Write)
	s.lockOut(s.x, s.a)
	s.settle()
	s.write(s.c, "work")
	s.expect(s.x, commit.Write)
	s.reads(s.a, "work", false)
	s.remove(s.a, s.x, version{})
	s.expect(s.x, commit.None)
	s.reads(s.a, "work", true)
}

// X declares the epoch that follows its removal again, on a version before it. Y, who has only that version, must not
// get the key: it would wrap it for X.
func TestEpochDeclaredAgainDoesNotLeak(t *testing.T) {
	s := newScript(t)
	s.invite(s.a, s.x, commit.Write)
	before := s.all
	s.lockOut(s.c, s.b) // so B can build on the false declaration, but not on the true one
	s.pull(s.a, s.all)
	s.remove(s.a, s.x, version{})
	s.squat(s.x, before, s.write(s.a, "secret").Envelope.Epoch)
	s.pull(s.b, s.all)
	s.invite(s.b, s.y, commit.Write)
	s.pull(s.y, s.records[len(s.records)-1].past())
	s.expect(s.x, commit.None)
}

// X declares its own epoch with a false claim, so no writer passes that key on. A must not build on X's edit.
func TestFalseClaimLocksNoNewMemberOut(t *testing.T) {
	s := newScript(t)
	s.invite(s.a, s.x, commit.Write)
	key := seal.NewKey()
	s.secrets[key.Epoch()] = key
	s.makers[key.Epoch()] = s.forgeKeys(s.x, s.all, commit.Control{Epoch: key.Epoch()}, []seal.Key{key}, s.devices, func(*device) bool { return false })
	c := s.header(s.x, s.all, commit.Envelope{})
	key.Seal(s.id, c, []byte{0})
	s.forged(s.x, s.all, c, "")
	s.pull(s.a, s.all)
	s.remove(s.a, s.x, version{})
	s.invite(s.a, s.y, commit.Read)
	last := s.write(s.a, "welcome")
	s.pull(s.y, s.all)
	if text, _ := s.y.doc.Get("t"); last == nil || text != "welcome" {
		t.Errorf("the new member reads %q", text)
	}
}

// An edit follows only commits that are not locked, and as of those its author would be a reader.
func TestLockedPromotionAllowsNoEdit(t *testing.T) {
	s := newScript(t)
	s.write(s.a, "first")
	s.invite(s.a, s.x, commit.Read)
	s.lockOut(s.c, s.x)
	s.pull(s.a, s.all)
	s.invite(s.a, s.x, commit.Write)
	s.expect(s.x, commit.Write)
	if s.write(s.x, "early") != nil {
		t.Error("an edit precedes its author's grant")
	}
}

// Each device costs every rotation a wrap, so the limit counts grants and not amendments.
func TestWriterLinksFewDevices(t *testing.T) {
	s := newScript(t)
	var grants []commit.Grant
	for i := range authority.LinksMax + 1 {
		grants = append(grants, commit.Grant{Card: commit.NewCard(keyOf(100+i), s.c.card.Person), Role: commit.Read})
	}
	if s.amend(s.c, crdt.Amendment{Grants: grants}) != nil {
		t.Error("a writer has linked too many devices at once")
	}
	s.change(s.c, crdt.Amendment{Grants: grants[1:]})
	if s.amend(s.c, crdt.Amendment{Grants: grants[:1]}) != nil {
		t.Error("a writer has linked one device too many")
	}
}

// A horizon is in effect, and locked for the manager B. Its removals still work.
func TestCutIsNotRaisedToLockedHorizon(t *testing.T) {
	s := newScript(t)
	s.invite(s.a, s.x, commit.Read)
	s.settle()
	before := s.all
	s.lockOut(s.c, s.b)
	s.pull(s.a, s.all)
	blocks, _, err := s.a.doc.Retire(s.a.key, 0)
	s.must(err)
	var vote *record
	for _, b := range blocks {
		id, _ := commit.IDOf(b.Cid())
		vote = s.made(s.a, b, crdt.Head{ID: id, Signature: commit.Sign(s.a.key, s.id, id)})
	}
	s.voteFor(s.b, vote, vote.control.Horizon[:motionSize])
	s.voteFor(s.c, vote, vote.control.Horizon[:motionSize])
	if s.pull(s.b, s.all); len(s.horizons(s.b.has)) != 1 || s.b.doc.Locked() == 0 {
		s.fail("B has no locked horizon")
	}
	locked := crdt.Amendment{Remove: &crdt.Removal{Device: s.x.author(), Cut: s.headIDs(s.all)}}
	if _, _, _, err := s.b.doc.Amend(s.b.key, 0, locked); !errors.Is(err, crdt.ErrLocked) {
		s.fail("a removal with a locked cut: %v", err)
	}
	s.remove(s.b, s.x, before)
	s.expect(s.x, commit.None)
}
