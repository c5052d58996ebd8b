package app

import (
	"bytes"
	"crypto/ed25519"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"testing/cryptotest"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/internal/testbed"
)

var (
	memberSource = flag.String("histories.member", "", "the absolute path of the source of release 0.6.0, which one member then runs")
	onlyUndo     = flag.Bool("histories.undo", false, "play only those histories of TestIntentOfEdits that favour undo")
)

// TestIntentOfEdits has two or three members use a document as the guides advise, while they are in and out of touch.
// They edit a note with pictures, post attachments back as JSON, or migrate at any time. The oracles know what each
// member did and had seen, and nothing of how that is stored.
func TestIntentOfEdits(t *testing.T) {
	testbed.SlowUnderRace(t)
	sum := &tally{Waived: make(map[waiver]int)}
	old := startReleaseAs(t, *memberSource, "TestServeAsMember", "intent_member")
	defer debug.SetGCPercent(debug.SetGCPercent(1000))

	for seed := *historyFirst; seed < *historyFirst+*historyCount && sum.Failed < 1000; seed++ {
		cryptotest.SetGlobalRandom(t, seed)
		s := &story{t: t, tally: sum, Rand: rand.New(rand.NewPCG(seed, 3)), release: old, values: make(map[string]bool)}
		if err := s.play(); err != nil {
			t.Errorf("seed %d: %v\n%s", seed, err, strings.Join(s.log, "\n"))
			sum.Failed++
		}
	}

	waived := 0
	for _, w := range slices.Sorted(maps.Keys(sum.Waived)) {
		t.Logf("%7d waived: %s", sum.Waived[w], w)
		waived += sum.Waived[w]
	}
	t.Logf("%d histories, %d failed; %d checks, %.2f %% waived", *historyCount, sum.Failed, sum.Checked+waived, 100*float64(waived)/float64(sum.Checked+waived))
}

// A story is one history of TestIntentOfEdits.
type story struct {
	*tally
	*rand.Rand
	t       *testing.T
	release *release // or nil
	users   []*user
	deeds   []*deed
	blocks  map[commit.ID][]byte
	values  map[string]bool // all that members have seen
	serial  int             // makes names and letters unique
	log     []string
}

// A user is a member, as the oracles know it.
type user struct {
	number  int
	isOld   bool // it runs the release
	local   member
	commits []commit.ID
	shows   outcome
	seen    uint64 // deeds, by number
}

// A deed is one edit with its intent.
type deed struct {
	verb, subject string
	value         any
	by            *user
	number        int
	seen          uint64 // its own number included
	commits       []commit.ID
}

func (d *deed) saw(o *deed) bool     { return d.seen>>o.number&1 == 1 }
func (d *deed) crosses(o *deed) bool { return !d.saw(o) && !o.saw(d) }

type deeds []*deed

func (list deeds) where(keep func(*deed) bool) deeds {
	return slices.DeleteFunc(slices.Clone(list), func(d *deed) bool { return !keep(d) })
}

func (list deeds) of(verbs ...string) deeds {
	return list.where(func(d *deed) bool { return slices.Contains(verbs, d.verb) })
}

func (list deeds) on(subject string) deeds {
	return list.where(func(d *deed) bool { return d.subject == subject })
}

func (list deeds) any(f func(*deed) bool) bool { return slices.ContainsFunc(list, f) }

// latest returns the deeds that no other has seen.
func (list deeds) latest() deeds {
	return list.where(func(d *deed) bool { return !list.any(func(o *deed) bool { return o.number != d.number && o.saw(d) }) })
}

// A plot draws the edits of one kind of document, and checks the result.
type plot interface {
	begin(u *user)
	edit(u *user)
	check(result outcome) error
}

func (s *story) play() error {
	var p plot
	steps := 10
	switch x := s.IntN(20); {
	case *onlyUndo || (x >= 1 && x < 5):
		s.found("notebook")
		p = &notebookPlot{story: s, undone: make(map[int]bool), histories: make(map[*user]*undoHistory), favoursUndo: true}
		steps = 18
	case x == 0: // a private document costs several times as much
		s.found("album")
		p = &albumPlot{story: s}
	case x < 11:
		s.found("notebook")
		p = &notebookPlot{story: s, undone: make(map[int]bool), histories: make(map[*user]*undoHistory)}
	default:
		s.found("planner")
		p = &plannerPlot{story: s, keeps: int64(s.IntN(2))}
	}

	p.begin(s.users[0])
	s.heal()
	for range 3 + s.IntN(steps) {
		if u := pick(s.Rand, s.users); s.IntN(4) > 0 {
			p.edit(u)
		} else {
			s.pull(u, pick(s.Rand, s.users))
		}
	}
	if !s.heal() {
		return errors.New("the corrections do not end")
	}

	first := s.do(s.users[0], job{Do: "dump"})
	for _, u := range s.users[1:] {
		if o := s.do(u, job{Do: "dump"}); !bytes.Equal(o.Dump, first.Dump) || !bytes.Equal(o.Value, first.Value) {
			return fmt.Errorf("the members differ:\n%s\n%s", first.Value, o.Value)
		}
	}
	if refused := deeds(s.deeds).of("is refused"); len(refused) > 0 {
		return fmt.Errorf("an edit was refused: %v", refused[0].value)
	}
	if err := p.check(first); err != nil {
		return fmt.Errorf("%w\nin %s", err, first.Value)
	}
	return nil
}

// found starts the members. Only a private document holds attachments.
func (s *story) found(subject string) {
	check := (&bareDoc{t: s.t}).check
	var keys []ed25519.PrivateKey
	writers := make(map[commit.Author]commit.Role)
	var grants []commit.Grant
	for i := range 2 + s.IntN(2) {
		keys = append(keys, memberKeys[i])
		if i > 0 {
			writers[commit.AuthorOf(keys[i])] = commit.Write
		}
		if i > 0 && subject == "album" {
			grants = append(grants, commit.Grant{Card: commit.NewCard(keys[i], commit.Person{}), Role: commit.Write})
		}
	}

	first, head, err := crdt.Create(keys[0], crdt.Genesis{Members: writers})
	blocks := [][]byte{first.RawData()}
	if subject == "album" {
		first, head, err = crdt.CreatePrivate(keys[0], crdt.PrivateGenesis{Recovery: commit.NewCard(memberKeys[3], commit.Person{})})
		check(err)
		var owner member
		owner.do(s.t, job{Do: "start", Key: keys[0], Subject: subject, Blocks: [][]byte{first.RawData()}, Heads: []crdt.Head{head}})
		invitation, _, _, err := owner.Amend(keys[0], 0, crdt.Amendment{Grants: grants})
		check(err)
		owner.store([][]byte{invitation.RawData()})
		epoch, last, err := owner.Rekey(keys[0], 0)
		check(err)
		blocks = [][]byte{first.RawData(), invitation.RawData(), epoch.RawData()}
		head = last
	}
	check(err)

	s.blocks = make(map[commit.ID][]byte)
	old := s.IntN(len(keys))
	for i, key := range keys {
		s.users = append(s.users, &user{number: i, isOld: s.release != nil && i == old})
		s.do(s.users[i], job{Do: "start", Key: key, Subject: subject, Blocks: blocks, Heads: []crdt.Head{head}})
	}
	if s.release != nil {
		s.log = append(s.log, fmt.Sprint(old, " runs the release"))
	}
}

var memberKeys = func() (keys [4]ed25519.PrivateKey) {
	for i := range keys {
		keys[i] = ed25519.NewKeyFromSeed(bytes.Repeat([]byte{byte(1 + i)}, ed25519.SeedSize))
	}
	return keys
}()

func (s *story) do(u *user, j job) (o outcome) {
	if !u.isOld {
		o = u.local.do(s.t, j)
	} else if err := errors.Join(s.release.jobs.Encode(j), s.release.results.Decode(&o)); err != nil {
		s.t.Fatal(err)
	}
	for i, id := range o.Commits {
		s.blocks[id] = o.Blocks[i]
	}
	u.commits = append(u.commits, o.Commits...)
	u.shows = o
	s.values[string(o.Value)] = true
	return o
}

// act makes one edit, and records its intents.
func (s *story) act(u *user, j job, intents ...deed) *deed {
	number := 0
	if len(s.deeds) > 0 {
		number = s.deeds[len(s.deeds)-1].number + 1
	}
	u.seen |= 1 << number

	o := s.do(u, j)
	if o.Refusal != "" {
		intents = []deed{{verb: "is refused", value: o.Refusal}}
	}
	if len(intents) == 0 {
		intents = []deed{{verb: j.Do}}
	}
	line := fmt.Sprintf("#%d %d (%s)", number, u.number, j.Do)
	for _, d := range intents {
		d.by, d.number, d.seen, d.commits = u, number, u.seen, o.Commits
		s.deeds = append(s.deeds, &d)
		line += fmt.Sprint(" ", d.verb, " ", d.subject, " ", d.value, ";")
	}
	s.log = append(s.log, line)
	if *historyCount == 1 {
		s.log = append(s.log, "   shows "+string(o.Value))
	}
	return s.deeds[len(s.deeds)-1]
}

func (s *story) pull(u, from *user) bool {
	j := job{Do: "receive", Heads: from.shows.Heads}
	for _, id := range from.commits {
		if !slices.Contains(u.commits, id) {
			j.Blocks = append(j.Blocks, s.blocks[id])
			u.commits = append(u.commits, id)
		}
	}
	if len(j.Blocks) == 0 {
		return false
	}
	u.seen |= from.seen
	o := s.do(u, j)
	s.log = append(s.log, fmt.Sprintf("   %d pulls from %d, and corrects in %d commits", u.number, from.number, len(o.Commits)))
	return true
}

// heal reports whether the members come to rest.
func (s *story) heal() bool {
	n := len(s.users)
	quiet := 0
	for i := 0; quiet < n && i < 8*n; i++ {
		quiet++
		if s.pull(s.users[(i+1)%n], s.users[i%n]) {
			quiet = 0
		}
	}
	return quiet == n
}

// unique returns a new name.
func (s *story) unique(prefix string) string {
	s.serial++
	return fmt.Sprint(prefix, s.serial)
}

// letter returns a new letter, of one UTF-16 unit.
func (s *story) letter() string {
	s.serial++
	return string(rune(0x4e00 + s.serial))
}

// A verdict collects the outcomes of a story's checks.
type verdict struct {
	*tally
	errs []error
}

// expect counts a check. One that fails is waived if it has a reason, and is otherwise an error.
func (v *verdict) expect(holds bool, reason waiver, format string, args ...any) {
	switch {
	case holds:
		v.Checked++
	case reason != "":
		v.Waived[reason]++
	default:
		v.errs = append(v.errs, fmt.Errorf(format, args...))
	}
}

func when(applies bool, reason waiver) waiver {
	if applies {
		return reason
	}
	return ""
}

func (s *story) marshal(v any) json.RawMessage {
	data, err := json.Marshal(v)
	if err != nil {
		s.t.Fatal(err)
	}
	return data
}

func (s *story) unmarshal(data json.RawMessage, v any) {
	if err := json.Unmarshal(data, v); err != nil {
		s.t.Fatal(err)
	}
}

// An albumPlot attaches files, and removes them in a page that posts the rest back.
type albumPlot struct{ *story }

func (p *albumPlot) begin(u *user) {
	for range 6 {
		p.attach(u)
	}
}

func (p *albumPlot) attach(u *user) {
	name := p.unique("file")
	p.act(u, job{Do: "attach", Row: p.IntN(5), Text: name}, deed{verb: "attaches", subject: name})
}

func (p *albumPlot) edit(u *user) {
	if p.IntN(3) == 0 {
		p.attach(u)
		return
	}

	var page map[string]any
	p.unmarshal(u.shows.Value, &page)
	j := job{Do: pick(p.Rand, []string{"post", "post afresh"})}
	var removed []deed
	field := pick(p.Rand, []string{"Files", "Rows", "Items", "Any"})
	if list, _ := page[field].([]any); len(list) > 0 {
		i := p.IntN(len(list))
		_, name, _ := strings.Cut(string(p.marshal(list[i])), `"name":"`)
		name, _, _ = strings.Cut(name, `"`)
		page[field] = slices.Delete(list, i, i+1)
		removed = append(removed, deed{verb: "removes", subject: name})
	}
	j.JSON = p.marshal(page)
	p.act(u, j, removed...)
}

func (p *albumPlot) check(result outcome) error {
	v := verdict{tally: p.tally}
	var want []string
	for _, d := range deeds(p.deeds).of("attaches") {
		if len(deeds(p.deeds).of("removes").on(d.subject)) == 0 {
			want = append(want, d.subject+" opens its content: true")
			v.expect(slices.Contains(result.Files, want[len(want)-1]), "", "%s is missing, or opens another file: %q", d.subject, result.Files)
		}
	}
	v.expect(len(result.Files) == len(want), "", "the files are %q", result.Files)
	return errors.Join(v.errs...)
}
