package mirror

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/p2pnode/p2pnode/internal/transfer/transfertest"
)

func TestAnIndexNeverNamesAMissingFile(t *testing.T) {
	f := newFollower(t)
	f.sync(transfertest.TreeOf("dists/index=pool/1 pool/1=one"))
	f.o.Fault = func() error {
		name, err := os.ReadFile(filepath.Join(f.out, "dists/index"))
		if err != nil { // some systems cannot exchange two files
			return nil
		}
		if _, err := os.Stat(filepath.Join(f.out, string(name))); err != nil {
			t.Error(err)
		}
		return nil
	}
	f.restart()
	f.sync(transfertest.TreeOf("dists/index=pool/2 pool/2=two"))
	f.want("dists/index=pool/2 pool/2=two trash:dists/index=pool/1 trash:pool/1=one")
}
