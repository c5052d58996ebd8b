//go:build campaign

package interop_test

import (
	"archive/tar"
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

// rpcSide is one of the two daemons that TestRPCAnswersAsKuboDoes asks.
type rpcSide struct {
	url    string
	id     string
	other  string // the other daemon's multiaddr
	client http.Client
}

// rpcFields is an answer, flattened: "status", headers, and "bytes" or a path for each JSON value, such as "0.Links.2.Name".
type rpcFields map[string]string

// TestRPCAnswersAsKuboDoes makes the calls of rpcCalls at both daemons, and compares every field of the answers.
func TestRPCAnswersAsKuboDoes(t *testing.T) {
	kubo, ours := startRPCPair(t)
	named, bodies := make(map[string]string), rpcBodies()
	used := make(map[string]bool)
	for line := range strings.Lines(rpcCalls) {
		words := strings.Fields(line)
		if len(words) == 0 || words[0] == "#" {
			continue
		}
		c := parseRPCCall(words)
		expand := func(s *rpcSide) string {
			named["other"] = s.other
			return os.Expand(c.query, func(name string) string { return named[name] })
		}
		want, raw := kubo.call(t, expand(kubo), bodies[c.body], c.unordered)
		got, _ := ours.call(t, expand(ours), bodies[c.body], c.unordered)
		if (want["status"] == "200") == c.fails {
			t.Errorf("%s: the table expects otherwise of Kubo, which answers %.300q", c.query, raw)
		}
		if c.save != "" {
			named[c.save] = lastCID(raw)
			bodies["$"+c.save] = []rpcPart{{name: "saved", data: string(raw)}}
		}
		for _, answer := range []rpcFields{want, got} {
			if !strings.Contains(answer["0.Message"], c.words) {
				t.Errorf("%s: the error lacks the words that clients look for: %s", c.query, answer["0.Message"])
			}
		}
		if diff := compareRPC(c.query, got, want, used); len(diff) > 0 {
			t.Errorf("%s %s\n\t%s", c.query, c.body, strings.Join(diff[:min(len(diff), 8)], "\n\t"))
		}
	}
	for _, d := range rpcDifferences {
		if !used[d.reason] {
			t.Errorf("no answer differs any more for this reason: %s", d.reason)
		}
	}
}

func startRPCPair(t *testing.T) (kubo, ours *rpcSide) {
	k := startKubo(t, "kubo", "test", [2]string{"Pubsub.Enabled", "true"}, [2]string{"AutoConf.Enabled", "false"}) // no import profile
	k.run(t, "pin", "rm", "QmUNLLsPACCz1vLxQVkXqqLX5R1X345qqfHbsf67hvA3Nn")                                        // the empty directory, which its init pins
	api, err := os.ReadFile(filepath.Join(k.repo, "api"))
	if err != nil {
		t.Fatal(err)
	}
	daemon := stoppedOurs(t)
	client := filesClient(t, daemon)
	addr := strings.Fields(daemon.run(t, "id"))[1]
	side := func(api, own, other string) *rpcSide {
		return &rpcSide{url: "http://127.0.0.1:" + filepath.Base(api) + "/api/v0/", id: filepath.Base(own), other: other, client: http.Client{Timeout: commandMax}}
	}
	return side(strings.TrimSpace(string(api)), k.addr, addr), side(client.addr, addr, k.addr)
}

// call returns the fields of an answer and its body. A late error, by trailer or by a broken connection, is the status "late".
func (s *rpcSide) call(t *testing.T, query string, parts []rpcPart, unordered bool) (rpcFields, []byte) {
	t.Helper()
	kind, body := encodeRPCParts(parts)
	resp, err := s.client.Post(s.url+query, kind, body)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	raw, err := io.ReadAll(resp.Body)
	if err != nil || resp.Trailer.Get("X-Stream-Error") != "" {
		return rpcFields{"status": "late"}, raw
	}
	fields := rpcFields{"status": fmt.Sprint(resp.StatusCode)}
	for _, name := range []string{"Content-Type", "X-Stream-Output", "X-Chunked-Output", "X-Content-Length"} {
		if value := resp.Header.Get(name); value != "" {
			fields[name] = value
		}
	}
	switch {
	case fields["Content-Type"] == "application/json":
		fields.addJSON(t, strings.NewReplacer(s.id, "SELF", filepath.Base(s.other), "OTHER").Replace(string(raw)), unordered)
	case resp.StatusCode != http.StatusOK:
		fields.add("0.Message", string(raw))
	case strings.HasPrefix(query, "get?"):
		fields.addTar(t, raw)
	default:
		fields["bytes"] = describeBytes(raw)
	}
	return fields, raw
}

func describeBytes(b []byte) string {
	return fmt.Sprintf("%d, %.8x, %.60q", len(b), sha256.Sum256(b), b)
}

// addTar adds an archive's entries. Their times are those of the call, unless the content has its own.
func (f rpcFields) addTar(t *testing.T, archive []byte) {
	r := tar.NewReader(bytes.NewReader(archive))
	for i := 0; ; i++ {
		h, err := r.Next()
		if err == io.EOF {
			return
		}
		data, readErr := io.ReadAll(r)
		if err != nil || readErr != nil {
			t.Fatal(err, readErr)
		}
		entry := map[string]any{"Name": h.Name, "Type": h.Typeflag, "Mode": h.Mode, "Link": h.Linkname, "Data": describeBytes(data)}
		if time.Since(h.ModTime) > time.Hour {
			entry["Time"] = h.ModTime.Unix()
		}
		f.add(fmt.Sprint(i), entry)
	}
}

func (f rpcFields) addJSON(t *testing.T, stream string, unordered bool) {
	lines := slices.Collect(strings.Lines(stream))
	if unordered {
		slices.Sort(lines)
	}
	d := json.NewDecoder(strings.NewReader(strings.Join(lines, "")))
	d.UseNumber()
	for i := 0; d.More(); i++ {
		var value any
		if err := d.Decode(&value); err != nil {
			t.Fatalf("%v in %.200q", err, stream)
		}
		f.add(fmt.Sprint(i), value)
	}
}

func (f rpcFields) add(path string, value any) {
	switch v := value.(type) {
	case map[string]any:
		f[path] = "object"
		for key, inner := range v {
			f.add(path+"."+key, inner)
		}
	case []any:
		f[path] = "array"
		for i, inner := range v {
			f.add(fmt.Sprint(path, ".", i), inner)
		}
	case string:
		f[path] = fmt.Sprintf("string %q", v)
	case nil:
		f[path] = "null"
	default:
		f[path] = fmt.Sprintf("%T %v", v, v)
	}
}

// compareRPC describes the fields that differ without a reason, and notes the reasons that it used.
func compareRPC(query string, got, want rpcFields, used map[string]bool) (diff []string) {
	all := maps.Clone(want)
	maps.Copy(all, got)
	for _, field := range slices.Sorted(maps.Keys(all)) {
		if got[field] == want[field] {
			continue
		}
		gotType, _, _ := strings.Cut(got[field], " ")
		wantType, _, _ := strings.Cut(want[field], " ")
		i := slices.IndexFunc(rpcDifferences, func(d rpcDifference) bool {
			return regexp.MustCompile("^(?:"+d.calls+`)(\?|&|$)`).MatchString(query) &&
				regexp.MustCompile("^(?:"+d.fields+")$").MatchString(field) && (d.extent == inShape || gotType == wantType)
		})
		if i < 0 {
			diff = append(diff, fmt.Sprintf("%s: ours [%.150s], Kubo's [%.150s]", field, got[field], want[field]))
		} else {
			used[rpcDifferences[i].reason] = true
		}
	}
	return diff
}

func lastCID(answer []byte) string {
	all := regexp.MustCompile(`"(?:Hash|Key|/|Id)": ?"(\w+)"`).FindAllSubmatch(answer, -1)
	if len(all) == 0 {
		return ""
	}
	return string(all[len(all)-1][1])
}
