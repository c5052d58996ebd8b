package ui_test

import (
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/folders"
	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

func TestPageShowsFoldersAndLinks(t *testing.T) {
	testbed.Long(t)
	u := newUser(t, 360, "light")
	must.Succeed(t, folders.List{Repo: u.repo}.Put(t.Context(), folders.Folder{ID: "1", Path: filepath.Join(u.folder, "maps"), Follow: new(folders.Follow)}))
	u.see("#folders", "start it with p2pnode folders run")

	input := u.Call("Runtime.evaluate", object{"expression": `document.querySelector("#files")`})["result"].(object)
	u.Call("DOM.setFileInputFiles", object{"objectId": input["objectId"], "files": []string{file(t, "a.txt", []byte("1")), file(t, "a.txt", []byte("2"))}})
	u.enter("#web-link button", "")
	u.see("#ticket-facts", "can see the content")
	answer, err := http.Get(u.ticket() + "f/a (2).txt")
	must.Succeed(t, err)
	got, _ := io.ReadAll(answer.Body)
	answer.Body.Close()
	if string(got) != "2" {
		t.Fatalf("the second file of the name gives status %d", answer.StatusCode)
	}
	u.see("#shares li:only-child", "web link")
	u.see("#transfers", "a (2).txt")

	u.enter("#inbox button", "")
	u.see("#ticket-facts", "Saves to")
	link := u.copy("#copy-ticket")
	u.Press("Escape")
	u.see("#arrivals", "Link for uploads")

	phone := newBrowser(t)
	phone.open(link)
	phone.see("#send", "Send the text")
	phone.drop(file(t, "photo.jpg", []byte("photo")))
	phone.see("#state", "has arrived")
	if got := string(u.saved("photo.jpg")); got != "photo" {
		t.Errorf("received %q", got)
	}
	u.see("#arrivals", "photo.jpg")
	for name, text := range map[string]string{"a%E2%80%AEgpj.exe": "", "message.txt?text": "two\nlines"} {
		upload, err := http.NewRequest(http.MethodPut, link+name, strings.NewReader(text))
		must.Succeed(t, err)
		answer, err := http.DefaultClient.Do(upload)
		must.Succeed(t, err)
		answer.Body.Close()
	}
	u.see("#arrivals", "a\ufffdgpj.exe")
	u.see("#arrivals", "two\nlines")
	phone.drop(t.TempDir())
	phone.see("#rows", "An empty folder is not sent.")
	u.look("inbox")
	u.enter("#arrivals [data-key=End]", "")
	u.see("#question-text", "cut off")
	u.enter("#yes", "")
	u.see("#inbox button", "")
	if answer, err := http.Get(link); err == nil {
		answer.Body.Close()
		t.Error("the link outlasts its end")
	}
}
