package replica_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// unannounced returns a public document of Ann, and Bob's and Cem's copies with an edit of his that she has missed.
func unannounced(l *lab, cemsRole commit.Role) (a *replica.Doc, bob, cem *person) {
	rare := replica.Options{Interval: 24 * time.Hour}
	ann, bob, cem := l.person(1, rare), l.person(2, rare), l.person(3, rare)
	members := []replica.Member{writer(2)}
	if cemsRole > commit.None {
		members = append(members, replica.Member{Author: cem.Author(), Role: cemsRole})
	}
	a = ann.create("notes", members...)
	b := bob.copyOf(a)
	cem.copyOf(a)
	l.connect(ann, bob, cem)
	settle()

	l.hub.lose(true)
	edit(l.t, b, set("late", 1))
	cem.copyOf(b)
	settle()
	if len(view(l.t, a)) > 0 {
		l.t.Fatal("Ann has the edit already")
	}
	return a, bob, cem
}

func TestPublicRemoverFetchesFirst(t *testing.T) {
	changes := map[string]func(*lab, *replica.Doc) error{
		"Remove": func(l *lab, d *replica.Doc) error {
			return failure(d.Remove(l.ctx, authorOf(2), replica.RemoveOptions{}))
		},
		"SetRole": func(l *lab, d *replica.Doc) error { return failure(d.SetRole(l.ctx, authorOf(2), commit.Read)) },
		"Invite":  func(l *lab, d *replica.Doc) error { return failure(d.Invite(l.ctx, authorOf(2), commit.Read)) },
	}
	for name, change := range changes {
		for _, source := range []string{"the leaver", "a reader", "a peer without a role"} {
			t.Run(fmt.Sprint(name, " from ", source), func(t *testing.T) {
				inLab(t, func(l *lab) {
					a, bob, cem := unannounced(l, map[string]commit.Role{"a reader": commit.Read}[source])
					if source == "the leaver" {
						offline(cem)
					} else {
						bob.quit()
					}

					began := time.Now()
					must.Succeed(l.t, change(l, a))
					shows(l.t, a, "map[late:1]")
					if took := time.Since(began); took > 5*time.Second || must.Get(a.Role(l.ctx, authorOf(2))) >= commit.Write {
						l.t.Errorf("Bob can still write, or the change took %s", took)
					}
				})
			})
		}
	}
}

func TestPublicCutFetchesNothing(t *testing.T) {
	inLab(t, func(l *lab) {
		a, bob, _ := unannounced(l, commit.Read)
		must.Get(a.Remove(l.ctx, bob.Author(), replica.RemoveOptions{Cut: heads(l.t, a)}))
		shows(l.t, a, "map[]")
	})
}
