//go:build campaign

package weblinks

import (
	"bytes"
	"fmt"
	"image"
	"image/jpeg"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// photo returns a JPEG of 12 megapixels, whose grain brings it near photoSize.
func photo() []byte {
	picture := image.NewYCbCr(image.Rect(0, 0, 4000, 3000), image.YCbCrSubsampleRatio420)
	grain := rand.New(rand.NewPCG(1, 2))
	for i := range picture.Y {
		x, y := i%4000, i/4000
		picture.Y[i] = uint8(60 + (x*x+y*y)/4000%100 + grain.IntN(32))
		picture.Cb[picture.COffset(x, y)], picture.Cr[picture.COffset(x, y)] = uint8(180-y/30), uint8(80+x/40)
	}
	var file bytes.Buffer
	must.Do(jpeg.Encode(&file, picture, &jpeg.Options{Quality: 88}))
	return file.Bytes()
}

func TestGallery(t *testing.T) {
	l := newLab(t)
	l.cable(l.sender)
	data := photo()
	data = append(data, make([]byte, max(0, photoSize-len(data)))...)
	l.sh(l.sender, "mkdir holiday")
	for i := range *photos { // the ending gives each its own CID, and so its own thumbnail
		must.Do(os.WriteFile(filepath.Join(l.dir, fmt.Sprintf("holiday/IMG_%d.jpg", i)), fmt.Append(data, i), 0o600))
	}
	daemon := l.daemon(l.sender, "sender")
	link := l.share(l.sender, "--web holiday")
	l.eachBrowser(func(l lab, open func(lab, string) *browser) {
		before, cpu := l.lanBytes(l.sender), cpuSeconds(daemon)
		b := open(l, link)
		b.await("document.images.length > 0 && [...document.images].every((i) => i.naturalWidth > 0)")
		l.atMost("MB for the whole first page", (l.lanBytes(l.sender)-before)/1e6, 3)
		l.Logf("%.1f s of the sender's CPU, and %d MB of memory", cpuSeconds(daemon)-cpu, must.Get(daemon.Memory()).Peak/1e6)
		b.visit(link + "d/IMG_1.jpg")
		b.await("document.images[0].naturalWidth == 4000")
		b.look("photo")
	})
}

func TestFilesOpenInPlace(t *testing.T) {
	l := newLab(t)
	l.cable(l.sender)
	l.sh(l.sender, `mkdir -p course/older; cd course; echo 'Größe <b>bold?</b>' >notes.txt; echo '<script></script>' >page.html
		ffmpeg -v error -f lavfi -i testsrc=duration=60:rate=2 -g 4 film.webm; ffmpeg -v error -f lavfi -i sine=duration=60 talk.wav`)
	l.daemon(l.sender, "sender")
	link := l.share(l.sender, "--web course")
	l.eachBrowser(func(l lab, open func(lab, string) *browser) {
		b := open(l, link)
		for _, name := range []string{"talk.wav", "film.webm"} {
			const player = `document.querySelector(".viewer")`
			b.visit(link + "d/" + name)
			b.await(player + ".duration > 59")
			b.eval(player + ".currentTime = 50")
			b.await(fmt.Sprintf("!%s.seeking && %[1]s.currentTime == 50", player))
		}
		b.look("video")
		b.visit(link + "d/notes.txt")
		b.look("text")
		b.visit(link + "v/notes.txt")
		b.see("Größe <b>")
	})
}
