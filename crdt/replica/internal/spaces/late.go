package spaces

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/inspect"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/membership"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/workspace"
)

// LateWork is the late work of one device in a document of a workspace.
type LateWork struct {
	Doc WorkspaceDoc
	crdt.LateWork
}

// LateWork returns the late work in the documents that are here, sorted. It loads no settled document without repeats.
func (w *Workspace) LateWork(ctx context.Context) (list []LateWork, _ error) {
	l, err := w.listing(ctx)
	if err != nil {
		return nil, err
	}
	for _, d := range w.Present(ctx, l) {
		if !d.stored.IsWriting() && d.settled.Load() != nil && !d.hasRepeats.Load() {
			continue
		}
		late, err := stored.Query(ctx, d.stored, func(s *stored.State) []crdt.LateWork { return s.Core.LateWork() })
		if err != nil && !isAbsent(err) {
			return nil, err
		}
		for _, work := range late {
			list = append(list, LateWork{entryOf(l, d.id), work})
		}
	}
	slices.SortStableFunc(list, func(a, b LateWork) int { return a.Doc.Compare(b.Doc) })
	return list, nil
}

// RestoreWork gives writers who are about to lose their role that role first, in the documents that it has yet to reach and
// where it makes earlier commits of theirs valid. After the revocation it never would.
func (w *Workspace) RestoreWork(ctx context.Context, leaving roster.List) {
	writers := leaving.Filter(func(m crdt.Device) bool { return m.Role >= commit.Write })
	awaitsRole := func(s *stored.State) bool {
		return slices.ContainsFunc(inspect.Void(s.Core), func(id commit.ID) bool {
			author, _ := s.Core.AuthorOf(id)
			return writers.Has(author)
		})
	}
	for _, d := range w.Entered() {
		if d.isSettled(w.Team()) {
			continue
		}
		if awaits, _ := stored.Query(ctx, d.stored, awaitsRole); awaits { // a damaged document gets no revocation
			w.TendNow(ctx, d)
		}
	}
}

// isAbsent reports whether a document is damaged or gone. Pending lists those.
func isAbsent(err error) bool {
	return errors.Is(err, store.ErrDamaged) || errors.Is(err, store.ErrUnknown)
}

// Cut is the versions up to which a removal keeps the member's work, by document.
type Cut map[commit.ID][]commit.ID

// CutOf sorts some commits by their documents. The error is [crdt.ErrMissing] if one is not in this workspace.
func (w *Workspace) CutOf(ctx context.Context, commits []commit.ID) (Cut, error) {
	l, err := w.listing(ctx)
	if err != nil {
		return nil, err
	}
	cut := make(Cut)
	left := slices.Clone(commits)
	for _, d := range slices.Concat([]*Doc{w.index}, w.Present(ctx, l)) {
		if len(left) == 0 {
			break
		}
		err := d.stored.Use(ctx, func(s *stored.State) error {
			cut[d.id] = slices.DeleteFunc(slices.Clone(left), func(id commit.ID) bool { return !s.Core.Has(id) })
			left = slices.DeleteFunc(left, s.Core.Has)
			return nil
		})
		if err != nil && !isAbsent(err) {
			return nil, err
		}
	}
	if len(left) > 0 {
		return nil, fmt.Errorf("cut at %s: no document of the workspace has that commit: %w", left[0], crdt.ErrMissing)
	}
	return cut, nil
}

// IndexCut returns the part of a cut that the index takes: the commits named there, or else what the removal of a member
// had seen.
func (w *Workspace) IndexCut(ctx context.Context, cut Cut, who commit.Author, oneDevice bool) ([]commit.ID, error) {
	if named := cut[w.index.id]; len(named) > 0 {
		return named, nil
	}
	return stored.Query(ctx, w.index.stored, func(s *stored.State) (version []commit.ID) {
		for _, device := range devicesOf(s.Core, who, oneDevice) {
			version = append(version, workspace.SeenByRemoval(s.Core, device)...)
		}
		return version
	})
}

// devicesOf returns the present and former devices that a removal names.
func devicesOf(index *crdt.Doc, who commit.Author, oneDevice bool) (devices []commit.Author) {
	target, err := roster.Target(index, who, oneDevice)
	if err != nil { // the revocation reports it
		return nil
	}
	for _, m := range roster.Everyone(index).Named(target) {
		if !slices.Contains(devices, m.Card.Device) {
			devices = append(devices, m.Card.Device)
		}
	}
	return devices
}

// CutAll carries the cut of a removal into the documents that are here, once they have that removal. It returns those in
// which this device does not outrank the member. The recovery key may be nil.
func (w *Workspace) CutAll(ctx context.Context, cut Cut, who commit.Author, oneDevice bool, key ed25519.PrivateKey) (uncut []WorkspaceDoc, _ error) {
	l, err := w.listing(ctx)
	if err != nil {
		return nil, err
	}
	devices, err := stored.Query(ctx, w.index.stored, func(s *stored.State) []commit.Author { return cutDevices(s.Core, who, oneDevice) })
	if err != nil {
		return nil, err
	}

	var mu sync.Mutex // guards uncut
	err = Each(ctx, w.Present(ctx, l), TendsMax, func(d *Doc) error {
		err := w.cutDoc(ctx, d, devices, cut[d.id], nil)
		if errors.Is(err, crdt.ErrRole) && key != nil {
			err = w.cutDoc(ctx, d, devices, cut[d.id], key)
		}
		if errors.Is(err, crdt.ErrRole) {
			mu.Lock()
			defer mu.Unlock()
			uncut = append(uncut, entryOf(l, d.id))
			return nil
		}
		if isAbsent(err) {
			return nil
		}
		return err
	})
	return uncut, err
}

// cutDevices returns the devices that the cut of a member concerns: its own, and those whose invitations it has voided.
func cutDevices(index *crdt.Doc, who commit.Author, oneDevice bool) []commit.Author {
	named := devicesOf(index, who, oneDevice)
	devices := slices.Clone(named)
	for _, m := range roster.Everyone(index) {
		if slices.Contains(named, m.By) && roster.Revives(index, m.Grant) && !slices.Contains(devices, m.Card.Device) {
			devices = append(devices, m.Card.Device)
		}
	}
	return slices.DeleteFunc(devices, func(device commit.Author) bool { return index.Role(device) > commit.None })
}

// cutDoc cuts the work of some devices in one document, as this device or with the recovery key.
func (w *Workspace) cutDoc(ctx context.Context, d *Doc, devices []commit.Author, version []commit.ID, key ed25519.PrivateKey) error {
	team, by := w.Team(), w.actor()
	cut := func(m *membership.Amending) error {
		for _, device := range devices {
			a, wasWriter := team.Cut(m.Core, by, device, version)
			if !wasWriter {
				continue
			}
			if highestGrant(m.Core, device) >= m.Core.Role(by.Signer) {
				return fmt.Errorf("cut the work of %s in %s: %w", device, d.id, crdt.ErrRole)
			}
			if err := m.Emit(a); err != nil && !errors.Is(err, crdt.ErrMember) { // its grants may all be void
				return err
			}
		}
		return nil
	}

	if key == nil {
		_, err := membership.Change(ctx, d.stored, cut)
		return err
	}
	by.Signer = team.Recovery.Device
	return d.Recovery().CommitAs(ctx, key, cut)
}

// highestGrant returns the highest role that a device has ever had.
func highestGrant(core *crdt.Doc, device commit.Author) commit.Role {
	return roster.Everyone(core).Filter(func(m crdt.Device) bool { return m.Card.Device == device }).Highest()
}
