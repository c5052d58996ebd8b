package webupload

import (
	"bufio"
	"bytes"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/internal/transfer/inbox"
	"github.com/p2pnode/p2pnode/internal/transfer/naming"
)

func TestUploadResumesAndArrivesOnce(t *testing.T) {
	bothWays(t, func(w *world) {
		const at = "a?id=1&size=10&modified=900000000000&offset="
		w.put(202, at+"0", "012")
		go w.do(408, "PUT", at+"3", stalling("345"))
		synctest.Wait()
		began := time.Now()
		if got := w.put(409, at+"3", ""); got != "6" || time.Since(began) > time.Second {
			w.Errorf("offset %s after %v", got, time.Since(began))
		}
		w.expect(nil, 1)
		synctest.Wait()
		w.crash()
		part := must.Get(filepath.Glob(filepath.Join(w.dir, "*", "*"+inbox.PartSuffix)))[0]
		must.Do(os.Truncate(part, 9)) // a loss of power may leave zeros
		w.start()
		w.put(201, at+"6", "6789")
		w.crash()
		w.start()
		w.put(201, at+"0", "0123456789")
		w.do(200, "DELETE", at+"0", nil)
		w.expect(files{"a": "0123456789"}, 0)
		if got := must.Get(os.Stat(filepath.Join(w.dir, "a"))).ModTime(); got.Unix() != 9e8 {
			w.Errorf("dated %v", got)
		}
	})
}

func TestUploadsOnlyCreate(t *testing.T) {
	bothWays(t, func(w *world) {
		must.Do(os.WriteFile(filepath.Join(w.dir, "a.jpg"), []byte("mine"), 0o600))
		must.Do(os.Mkdir(filepath.Join(w.dir, "bin"), 0o700))
		want := files{"a.jpg": "mine"}
		send := func(path, arrives string) {
			w.put(201, path, arrives)
			want[arrives] = arrives
		}
		send("a.jpg", "a (2).jpg")
		send("a.jpg", "a (3).jpg")
		send(".bashrc", "_.bashrc")
		send("bin/ls?sender=ann", "bin (2)/ls")
		send("bin/ls?sender=bob", "bin (3)/ls")
		w.crash()
		w.start()
		send("bin/sub/ls?sender=ann", "bin (2)/sub/ls")
		w.put(422, "bin/ls/below?sender=ann", "x")
		if runtime.GOOS != "windows" {
			must.Do(os.Symlink("..", filepath.Join(w.dir, "up")))
			must.Do(os.Symlink("../..", filepath.Join(w.dir, "bin (2)", "up")))
			send("up/x", "up (2)/x")
			w.put(422, "bin/up/x?sender=ann", "x")
		}
		w.expect(want, 0)
		w.do(405, "GET", "a.jpg", nil)
		if page, _ := w.do(200, "GET", "", nil); strings.Contains(page, "a.jpg") {
			w.Error("the page lists a file")
		}
	})
}

func TestForm(t *testing.T) {
	bothWays(t, func(w *world) {
		const text = "--b\r\nContent-Disposition: form-data; name=text\r\n\r\nhello\r\n"
		large := strings.Repeat("0123456", 1e5)
		w.do(200, "POST", "", strings.NewReader(formFile("trip/é", large)+formFile("", "")+formFile("trip/empty", "")+text+formEnd))
		w.do(400, "POST", "", strings.NewReader(formFile("whole", "1")+formFile("cut", "2")))
		w.do(400, "POST", "", strings.NewReader(formFile("", "")+formEnd))
		w.expect(files{"trip/é": large, "trip/empty": "", "message.txt": "hello", "whole": "1"}, 0)
	})
}

func TestFormGoesOnAfterARefusal(t *testing.T) {
	bothWays(t, func(w *world) {
		form := formFile("a", "1") + formFile("NUL", strings.Repeat("x", 1e5)) + formFile("large", strings.Repeat("x", sizeMax+1)) + formFile("5%22 disk", "2")
		text, _ := w.do(422, "POST", "", strings.NewReader(form+formEnd))
		if !strings.Contains(text, `Refused: "NUL", "large". Files that arrived: 2.`) {
			w.Errorf("the answer is %s", text)
		}
		disk := naming.Fit(w.dir, `5" disk`)
		w.expect(files{"a": "1", disk: "2"}, 0)

		w.do(422, "POST", "", repeating("", formFile("NUL", ""), time.Millisecond))
		w.do(422, "POST", "", repeating(formFile("NUL", ""), strings.Repeat("x", 1e4), time.Millisecond))
	})
}

func TestNamesAreTakenAsTheyLook(t *testing.T) {
	w := newWorld(t, nil)
	want := make(files)
	for _, name := range [][2]string{
		{"\u200f\u200fא.docx", "א.docx"}, {"\u2068א\u2069.docx", "א (2).docx"}, {"\u200e.bashrc", "_.bashrc"},
		{"\u00e9", "\u00e9"}, {"e\u0301", "e\u0301 (2)"},
		{"a.tar.gz", "a.tar.gz"}, {"a.tar.gz", "a (2).tar.gz"}, {"a.tar.gz", "a (3).tar.gz"}, {"a.tar.gz", "a (4).tar.gz"}, {"a.tar.gz", "a (5).tar.gz"},
	} {
		w.put(201, url.PathEscape(name[0]), name[1])
		want[name[1]] = name[1]
	}
	for _, name := range []string{"\u200f", ".\u200f./a", "N\u200fUL"} {
		w.put(422, url.PathEscape(name), "x")
	}
	w.expect(want, 0)
}

func TestRefusalNamesTheAlternative(t *testing.T) {
	w := newWorld(t, nil)
	for _, c := range []struct {
		method, path, coding string
		status               int
		header, value        string
	}{
		{"PATCH", "", "", 405, "Allow", "GET, HEAD, POST"},
		{"POST", "a", "", 405, "Allow", "PUT, DELETE"},
		{"PUT", "a", "gzip", 415, "Accept-Encoding", "identity"},
	} {
		r, answer := httptest.NewRequest(c.method, Path("key")+c.path, strings.NewReader("x")), httptest.NewRecorder()
		r.Header.Set("Content-Encoding", c.coding)
		w.receiver.ServeHTTP(answer, r)
		if answer.Code != c.status || answer.Header().Get(c.header) != c.value {
			t.Errorf("%s: status %d, %v", c.method, answer.Code, answer.Header())
		}
	}
	if text, _ := w.do(422, "PUT", "", nil); !strings.Contains(text, "slash") {
		t.Errorf("a PUT without a name gets %s", text)
	}
	w.expect(nil, 0)
}

func TestRefusalsLeaveNothing(t *testing.T) {
	bothWays(t, func(w *world) {
		for _, name := range []string{"..", "../a", "a/../../b", "/a", "a//b", `..\a`, "a\tb", "a\u202egpj.exe", "\xff", "NUL", "a/com1.txt",
			outfile.StageName("inbox") + "/a", strings.Repeat("a/", 40) + "a", strings.Repeat("a", 300)} {
			w.put(422, url.PathEscape(name), "x")
			w.do(422, "POST", "", strings.NewReader(formFile(name, "x")+formEnd))
		}
		w.put(422, "a%00", "x")
		w.put(422, "a%1B%0A", "x")
		filler := strings.Repeat("endless\r\n", 1000)
		w.do(413, "PUT", "a", repeating("", filler, 0))
		w.do(413, "POST", "", repeating(formFile("a", ""), filler, time.Millisecond))
		w.do(400, "POST", "", repeating("", filler, time.Millisecond))
		w.do(400, "POST", "", repeating("", formFile("", ""), time.Millisecond))
		w.do(400, "PUT", "a?id=1&size=5&offset=0", repeating("", filler, 0))
		w.put(413, "a?id=1&size=9223372036854775807&offset=0", "")
		w.put(400, "a?id=1&size=5&offset=-1", "")
		w.do(408, "PUT", "a", stalling("12"))
		w.do(408, "PUT", "a", repeating("", "1", 7*time.Second))
		w.do(408, "POST", "", stalling(formFile("a", "12")))
		w.put(202, "a?id=1&size=5&offset=0", "12")
		w.do(200, "DELETE", "a?id=1&size=5&offset=0", nil)
		w.expect(nil, 0)

		w.do(408, "PUT", "a?id=1&size=5&offset=0", stalling("12"))
		w.receiver.Sweep()
		w.expect(nil, 1)
		time.Sleep(idleMax + time.Second)
		w.receiver.Sweep()
		w.expect(nil, 0)
		w.put(201, "all", strings.Repeat("x", sizeMax)) // no refusal has used up the limit
	})
}

func TestLimitsOutlastACrash(t *testing.T) {
	bothWays(t, func(w *world) {
		w.put(201, "a", strings.Repeat("x", sizeMax))
		w.crash()
		w.start()
		w.put(413, "a", "x")
		for range filesMax - 1 {
			w.put(201, "a", "")
		}
		w.put(413, "a", "")
		time.Sleep(25 * time.Hour)
		w.do(404, "GET", "", nil)
	})
}

func TestOtherKeyOpensNothing(t *testing.T) {
	w := newWorld(t, nil)
	for _, path := range []string{"/a", "/r//a", "/r/other/a", "/r/ke/a", "/key/a"} {
		answer := httptest.NewRecorder()
		w.receiver.ServeHTTP(answer, httptest.NewRequest("PUT", path, nil))
		if answer.Code != 404 {
			t.Errorf("%s: status %d", path, answer.Code)
		}
	}
	w.expect(nil, 0)
}

// A client or proxy that fails to send its body reports that failure instead of the refusal.
func TestRefusalReachesAClientThatStillSends(t *testing.T) {
	server := httptest.NewServer(newWorld(t, nil).receiver)
	defer server.Close()
	content := make([]byte, 16<<20) // more than the sockets buffer
	for _, method := range []string{"PUT", "POST"} {
		conn := must.Get(net.Dial("tcp", server.Listener.Addr().String()))
		defer conn.Close()
		r := must.Get(http.NewRequest(method, server.URL+Path("ended")+"a", bytes.NewReader(content)))
		if err := r.Write(conn); err != nil {
			t.Fatalf("%s: %v", method, err)
		}
		if answer := must.Get(http.ReadResponse(bufio.NewReader(conn), r)); answer.StatusCode != 404 {
			t.Errorf("%s: status %d", method, answer.StatusCode)
		}
	}
}

func FuzzUpload(f *testing.F) {
	f.Add("a/b", "id=1&size=3&offset=0&modified=1&text", "abc")
	f.Add("../a", "", formFile("a/b", "1")+formFile("a/b/c", "2")+formEnd)
	f.Add("a", "id=1&size=999&offset=0", formFile("../a", "1"))
	f.Fuzz(func(t *testing.T, path, query, body string) {
		w := newWorld(t, nil)
		for _, step := range [][2]string{{"POST", ""}, {"PUT", path}, {"DELETE", path}} {
			r, answer := httptest.NewRequest(step[0], "/", strings.NewReader(body)), httptest.NewRecorder()
			r.URL.Path, r.URL.RawQuery = Path("key")+step[1], query
			r.Header.Set("Content-Type", formType)
			w.receiver.ServeHTTP(answer, r)
			if answer.Code >= 500 {
				t.Errorf("%s: %s", step[0], answer.Body)
			}
		}
		found, parts := w.read()
		if parts > 0 {
			t.Error("a part is left")
		}
		for name, content := range found {
			if name[0] == '.' || inbox.CheckArrival(name) != nil || !strings.Contains(body, content) {
				t.Errorf("%q holds %q", name, content)
			}
		}
	})
}
