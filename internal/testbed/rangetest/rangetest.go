// Package rangetest is the contract suite of a server of files: ranges and conditions as in RFC 9110, 13 and 14.
package rangetest

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
)

// Run tests the download at url, which holds data. That must have at least 1,000 bytes.
func Run(t *testing.T, do func(*http.Request) (*http.Response, error), url string, data []byte) {
	c, size := client{t, do, url}, len(data)
	const huge = "99999999999999999999999999"
	tag := c.expect(http.MethodGet, 200, "", data).Get("ETag")

	// Satisfiable ranges. Of several, only the first satisfiable one is served.
	for ranges, want := range map[string][2]int{ // from, to exclusive
		"bytes=5-9, 100-200, -1":                     {5, 10},
		fmt.Sprintf("bytes=%d-, 7-8", 2*size):        {7, 9},
		fmt.Sprintf("bytes=%d-, -2", 2*size):         {size - 2, size},
		"bytes=,3-3":                                 {3, 4},
		"BYTES=0-3":                                  {0, 4},
		"bytes=990-18446744073709551":                {990, size},
		"bytes=990-" + huge:                          {990, size},
		"bytes=-" + huge:                             {0, size},
		"bytes=-3":                                   {size - 3, size},
		fmt.Sprintf("bytes=%d-%d", size/3, size/2-1): {size / 3, size / 2},
	} {
		c.expect(http.MethodGet, 206, fmt.Sprintf("bytes %d-%d/%d", want[0], want[1]-1, size), data[want[0]:want[1]], "Range: "+ranges)
	}

	// An unknown unit is ignored, an unsatisfiable range gets 416, and a malformed one 400. HEAD ignores ranges.
	for _, ranges := range []string{"lines=0-3", "items=nonsense", "seconds=5"} {
		c.expect(http.MethodGet, 200, "", data, "Range: "+ranges)
	}
	for _, ranges := range []string{fmt.Sprintf("%d-", size), huge + "-", "-0", fmt.Sprintf("%d-,%d-", size, 2*size)} {
		c.expect(http.MethodGet, 416, fmt.Sprint("bytes */", size), nil, "Range: bytes="+ranges)
	}
	for _, ranges := range []string{"bytes=5-2", "bytes=a-b", "bytes=-", "bytes=1-2-3"} {
		c.expect(http.MethodGet, 400, "", nil, "Range: "+ranges)
	}
	if got := c.expect(http.MethodHead, 200, "", nil, "Range: bytes=0-3").Get("Content-Length"); got != fmt.Sprint(size) {
		t.Errorf("HEAD %s: a length of %q, want %d", url, got, size)
	}

	// If-Range allows a range only with the strong ETag. If-None-Match gives 304 if any of its tags matches.
	for _, condition := range []string{`"other"`, "W/" + tag, "Sat, 01 Jan 2022 00:00:00 GMT", "nonsense"} {
		c.expect(http.MethodGet, 200, "", data, "Range: bytes=500-", "If-Range: "+condition)
	}
	c.expect(http.MethodGet, 206, fmt.Sprintf("bytes 500-%d/%d", size-1, size), data[500:], "Range: bytes=500-", "If-Range: "+tag)
	c.expect(http.MethodGet, 200, "", data, "Range: lines=500-", "If-Range: "+tag)
	c.expect(http.MethodGet, 304, "", nil, `If-None-Match: "other", `+tag)
	c.expect(http.MethodGet, 200, "", data, `If-None-Match: "other"`)
}

type client struct {
	t   *testing.T
	do  func(*http.Request) (*http.Response, error)
	url string
}

// expect sends a request whose headers are "Name: value". A nil body is not compared.
func (c client) expect(method string, status int, contentRange string, body []byte, headers ...string) http.Header {
	c.t.Helper()
	r, err := http.NewRequest(method, c.url, nil)
	if err != nil {
		c.t.Fatal(err)
	}
	for _, h := range headers {
		name, value, _ := strings.Cut(h, ": ")
		r.Header.Set(name, value)
	}
	answer, err := c.do(r)
	if err != nil {
		c.t.Fatal(err)
	}
	defer answer.Body.Close()
	got, err := io.ReadAll(answer.Body)
	if err != nil || answer.StatusCode != status || answer.Header.Get("Content-Range") != contentRange {
		c.t.Errorf("%s %s %q: status %d and range %q, want %d and %q: %v", method, c.url, headers,
			answer.StatusCode, answer.Header.Get("Content-Range"), status, contentRange, err)
	}
	if body != nil && !bytes.Equal(got, body) {
		c.t.Errorf("%s %s %q: %d bytes differ from the %d wanted", method, c.url, headers, len(got), len(body))
	}
	return answer.Header
}
