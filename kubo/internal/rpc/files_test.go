package rpc

import "testing"

// The answers are those of Kubo 0.43 to the same calls.
func TestFilesAnswerAsKuboDoes(t *testing.T) {
	f := newFixture(t)
	is := func(call, want string) {
		t.Helper()
		if got := f.must(call); got != want && got != want+"\n" {
			t.Errorf("%s:\n got %s\nwant %s", call, got, want)
		}
	}
	is("files/ls", `{"Entries":null}`)
	is("files/flush", `{"Cid":"QmUNLLsPACCz1vLxQVkXqqLX5R1X345qqfHbsf67hvA3Nn"}`)
	f.must("files/write?arg=/a/note&create&parents=True", sent{data: "hello"})
	f.must("files/write?arg=/a/note&offset=3&count=4", sent{data: "p me now"})
	is("files/read?arg=/a/note", "help me")
	is("files/read?arg=/a/note&offset=5&count=1", "m")
	is("files/read?arg=/a/note&offset=7", "")
	f.must("files/cp?arg=/ipfs/QmUNLLsPACCz1vLxQVkXqqLX5R1X345qqfHbsf67hvA3Nn&arg=/ipfs/empty&parents")
	is("files/ls?arg=/ipfs&long", `{"Entries":[{"Name":"empty","Type":1,"Size":0,"Hash":"QmUNLLsPACCz1vLxQVkXqqLX5R1X345qqfHbsf67hvA3Nn"}]}`)
	is("files/stat?arg=/ipfs/empty&with-local", `{"Hash":"QmUNLLsPACCz1vLxQVkXqqLX5R1X345qqfHbsf67hvA3Nn",`+
		`"Size":0,"CumulativeSize":4,"Blocks":0,"Type":"directory","WithLocality":true,"Local":true,"SizeLocal":4}`)

	f.fails(`"Message":"file does not exist"`, "files/stat?arg=/none")
	f.fails("past end of file", "files/read?arg=/a/note&offset=8")
	f.fails("negative", "files/write?arg=/a/note&offset=-1", sent{data: "x"})
	f.fails("unknown CID version", "files/mkdir?arg=/b&cid-version=2")
	f.fails("hash function", "files/mkdir?arg=/b&hash=md5")
	f.fails("octal", "files/chmod?arg=rwx&arg=/a")
	f.fails("confirm", "files/chroot")
	f.fails(`/none: file does not exist\n/a: path is a directory`, "files/rm?arg=/none&arg=/a/note&arg=/a")
	is("files/ls?arg=/a", `{"Entries":null}`)
	f.must("files/chroot?confirm")
	is("files/ls", `{"Entries":null}`)
}
