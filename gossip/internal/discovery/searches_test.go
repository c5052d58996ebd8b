package discovery

import (
	"fmt"
	"testing"
	"time"
)

// begun is a search.
type begun struct {
	topic string
	after time.Duration
}

// play lets time pass, and has each search take a second. It returns those that began.
func play(s *Searches, now time.Time, span time.Duration, company func(string) Connectivity, o Outcome) (list []begun) {
	type ending struct {
		topic   string
		at      time.Time
		company Connectivity
	}
	var running []ending
	for began, end := now, now.Add(span); now.Before(end); {
		for len(running) > 0 && !running[0].at.After(now) {
			o.Connectivity = running[0].company
			s.End(now, running[0].topic, o)
			running = running[1:]
		}
		if topic, c, ok := s.Begin(now, company); ok {
			list = append(list, begun{topic, now.Sub(began)})
			running = append(running, ending{topic, now.Add(time.Second), c})
			continue
		}
		next := s.Wake()
		if len(running) > 0 && (next.IsZero() || running[0].at.Before(next)) {
			next = running[0].at
		}
		if next.IsZero() {
			break
		}
		now = next
	}
	for _, r := range running {
		o.Connectivity = r.company
		s.End(r.at, r.topic, o)
	}
	return list
}

func alone(string) Connectivity { return NoMembers }

// within counts the searches in a span of time.
func within(list []begun, from, to time.Duration) (n int) {
	for _, b := range list {
		if b.after >= from && b.after < to {
			n++
		}
	}
	return n
}

// TestLonelyTopic: a topic that nobody else is in is searched for soon, and ever more rarely, by who cannot
// be dialled each minute for an hour.
func TestLonelyTopic(t *testing.T) {
	for _, c := range []struct {
		outcome         Outcome
		minute, day     int // at least and at most
		minuteMax, dMax int
	}{
		{Outcome{}, 2, 100, 5, 250},
		{Outcome{Fresh: true}, 4, 100, 8, 250},
		{Outcome{Hidden: true}, 2, 160, 5, 350},
	} {
		s := NewSearches(newRand())
		s.Enter(time.Unix(0, 0), "t")
		list := play(s, time.Unix(0, 0), 24*time.Hour, alone, c.outcome)
		if n := within(list, 0, time.Minute); n < c.minute || n > c.minuteMax || list[0].after > 5*time.Second {
			t.Errorf("%+v: %d searches in the first minute, the first after %v", c.outcome, n, list[0].after)
		}
		if n := len(list); n < c.day || n > c.dMax {
			t.Errorf("%+v: %d searches in a day", c.outcome, n)
		}
	}
}

// TestManyTopics: whoever is in hundreds of topics has searched for each within minutes, and does not flood
// anybody, however long nobody comes.
func TestManyTopics(t *testing.T) {
	const topics = 200
	s := NewSearches(newRand())
	for i := range topics {
		s.Enter(time.Unix(0, 0), fmt.Sprint(i))
	}
	list := play(s, time.Unix(0, 0), 24*time.Hour, alone, Outcome{Fresh: true, Hidden: true})
	first := make(map[string]time.Duration)
	for i, b := range list {
		if _, known := first[b.topic]; !known {
			first[b.topic] = b.after
		}
		if i > 0 && b.after-list[i-1].after < firstInterval {
			t.Fatalf("two searches within %v", b.after-list[i-1].after)
		}
	}
	for topic, after := range first {
		if after > 5*time.Minute {
			t.Errorf("topic %s is searched for after %v", topic, after)
		}
	}
	if len(first) != topics {
		t.Errorf("%d of %d topics were searched for", len(first), topics)
	}
	if n := within(list, 12*time.Hour, 13*time.Hour); n > int(2*time.Hour/longInterval) {
		t.Errorf("%d searches in an hour, half a day later", n)
	}
}

// TestLonelyFirst: topics of which nobody is connected do not wait for those of which somebody is.
func TestLonelyFirst(t *testing.T) {
	s := NewSearches(newRand())
	company := func(topic string) Connectivity {
		if topic[0] == 'l' {
			return NoMembers
		}
		return FewMembers
	}
	for i := range 50 {
		s.Enter(time.Unix(0, 0), fmt.Sprint("social ", i))
	}
	for i := range 5 {
		s.Enter(time.Unix(0, 0), fmt.Sprint("lonely ", i))
	}
	lonely, social := 0, 0
	for _, b := range play(s, time.Unix(0, 0), 10*time.Second, company, Outcome{}) {
		if company(b.topic) == NoMembers {
			lonely++
		} else {
			social++
		}
	}
	if lonely < 5 || social > 3 {
		t.Errorf("in ten seconds %d searches for lonely topics, %d for others", lonely, social)
	}
}

// TestCompany: a topic of which somebody has come is left alone for a while, and searched for soon when he is
// gone, or the network was.
func TestCompany(t *testing.T) {
	for _, hurry := range []func(*Searches, time.Time){
		func(s *Searches, now time.Time) { s.Hurry(now, "t") },
		(*Searches).HurryAll,
	} {
		s, now := NewSearches(newRand()), time.Unix(0, 0)
		s.Enter(now, "t")
		if n := len(play(s, now, 10*time.Second, alone, Outcome{})); n == 0 {
			t.Fatal("no search")
		}
		now = now.Add(10 * time.Second)
		social := func(string) Connectivity { return FewMembers }
		if n := len(play(s, now, 5*time.Minute, social, Outcome{})); n > 0 {
			t.Errorf("%d searches though somebody is there", n)
		}
		now = now.Add(5 * time.Minute)
		hurry(s, now)
		if n := len(play(s, now, 2*againPause, alone, Outcome{})); n == 0 {
			t.Error("no search though nobody is there any more")
		}
		s.Leave("t")
		if n := len(play(s, now.Add(2*againPause), time.Hour, alone, Outcome{})); n > 0 {
			t.Errorf("%d searches for a topic that was left", n)
		}
	}
}
