package inplace

import (
	"strconv"
	"strings"

	"github.com/p2pnode/p2pnode/internal/fsio/derived"
)

// list is a sequence of files in a table, each with a value. Any number of files may hold the same leaf, so the cost of
// an operation does not depend on the length. A list of one file takes one entry of the table.
//
//	KEY          length/ID/value of the last file
//	#KEY INDEX   ID/value of each other file
//	@KEY ID      that file's index
//
// A lost table reads as empty and stays lost, so callers check its Ready method after they have read.
type list struct {
	table  *derived.Table
	key    string
	length int
	last   member
}

type member struct{ id, value string }

func (m member) encode() string { return m.id + "/" + m.value }

func decodeMember(text string) member {
	id, value, _ := strings.Cut(text, "/")
	return member{id, value}
}

func readList(t *derived.Table, key string) *list {
	text, _ := t.Get(key)
	length, last, _ := strings.Cut(text, "/")
	return &list{t, key, number(length), decodeMember(last)}
}

// number decodes a decimal number. No entry is 0.
func number(text string) (n int) {
	if text != "" {
		n, _ = strconv.Atoi(text)
	}
	return n
}

func (l *list) memberKey(i int) string    { return "#" + l.key + strconv.Itoa(i) }
func (l *list) indexKey(id string) string { return "@" + l.key + id }

func (l *list) at(i int) member {
	if i == l.length-1 {
		return l.last
	}
	text, _ := l.table.Get(l.memberKey(i))
	return decodeMember(text)
}

// find returns the index of a file, or -1.
func (l *list) find(id string) int {
	if l.last.id == id {
		return l.length - 1
	}
	if l.length > 1 {
		if text, _ := l.table.Get(l.indexKey(id)); text != "" {
			return number(text)
		}
	}
	return -1
}

func (l *list) set(i int, m member) {
	if i == l.length-1 {
		l.last = m
		l.table.Set(l.key, strconv.Itoa(l.length)+"/"+m.encode())
		return
	}
	l.table.Set(l.memberKey(i), m.encode())
	l.table.Set(l.indexKey(m.id), strconv.Itoa(i))
}

func (l *list) push(m member) {
	l.length++
	if l.length > 1 {
		l.set(l.length-2, l.last)
	}
	l.set(l.length-1, m)
}

// remove puts the last file in the place of file i.
func (l *list) remove(i int) {
	if i < l.length-1 {
		l.table.Set(l.indexKey(l.at(i).id), "")
		l.set(i, l.last)
	}
	if l.length == 1 {
		l.length = 0
		l.table.Set(l.key, "")
		return
	}

	// The file before the last moves from its own entries into that of the list.
	last := l.at(l.length - 2)
	l.length--
	l.table.Set(l.memberKey(l.length-1), "")
	l.table.Set(l.indexKey(last.id), "")
	l.set(l.length-1, last)
}
