package version1

import (
	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/authority"
	"github.com/p2pnode/p2pnode/crdt/internal/rules"
)

// Version 1 has no keys, attachments, roster or recovery.

func (r *Rules) IsLocked(int) bool                           { return false }
func (r *Rules) Locked() int                                 { return 0 }
func (r *Rules) CheckEdit() error                            { return nil }
func (r *Rules) HoldsAttachments() bool                      { return false }
func (r *Rules) Unlocked() bool                              { return false }
func (r *Rules) Forgot(map[commit.Digest]bool, *rules.Batch) {}
func (r *Rules) Owes() bool                                  { return false }

func (r *Rules) DraftMerge() *commit.Control          { return nil }
func (r *Rules) DraftEpoch() (*commit.Control, error) { return nil, nil }
func (r *Rules) DraftWraps() (*commit.Control, error) { return nil, nil }

func (r *Rules) Roster() *authority.Roster                { return new(authority.Roster) }
func (r *Rules) Devices() []authority.Member              { return nil }
func (r *Rules) KeepersToHear() []commit.Author           { return nil }
func (r *Rules) Person(commit.Author) commit.Person       { return commit.Person{} }
func (r *Rules) RemovalProof(commit.Author) []block.Block { return nil }
func (r *Rules) LostMembers(rules.Loss) rules.LostMembers { return rules.LostMembers{} }

func (r *Rules) LostEdits(rules.Loss, rules.Reading) ([]int, error) { return nil, nil }
