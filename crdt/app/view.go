package app

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"os"
	"reflect"
	"runtime"
	"runtime/debug"
	"slices"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/doc/docvalue"
)

// Page is a document of a workspace with its value, as a view's function gets it.
type Page[T any] struct {
	PageInfo
	Value T
}

// ViewOptions configure a [View].
type ViewOptions struct {
	// Version stands for the view's function, and for all that it uses beside its page. The rows are computed again when
	// that changes. Default: they are computed again for each new build of the program, and in a library, as on a phone, at
	// each start.
	Version string
}

// View is a sorted list of rows that a function derives from a workspace's pages. It is stored on this device and follows
// every change, so reading it loads no page. It is safe for concurrent use.
type View[R any] struct {
	name string
	rows *replica.View
}

// OpenView opens the view with a name, which is local to this device and the workspace. The View must be closed.
//
// The function gets each page that is a T (see [Typed]), in the background and again after each change. It calls add for
// each of the page's rows, or never for a page that the view omits. A row is stored as JSON, and sorted by its [Key]:
//
//	issues, err := app.OpenView(team, "issues", func(p app.Page[Issue], add func(Title, ...any)) {
//		add(Title(p.Value.Title), p.Value.Status, app.Desc(p.Edited.Time))
//	}, app.ViewOptions{})
//
// The function must depend on nothing but the page, and must not call the view. Opening a view several times shares its
// rows; the error is [ErrName] while another view with that name is open.
func OpenView[T, R any](w *Workspace, name string, f func(p Page[T], add func(row R, key ...any)), o ViewOptions) (*View[R], error) {
	if f == nil {
		return nil, fmt.Errorf("open view %.80q: the function is nil", name)
	}
	if t := reflect.TypeFor[R](); hasOnlyHiddenFields(t) {
		return nil, fmt.Errorf("open view %.80q: %w: a row is stored as JSON, so export the fields of %v", name, ErrValue, t)
	}
	c, err := compileRoot[T](w.index.app)
	if err != nil {
		return nil, err
	}

	rowsOf := func(page replica.PageChange, content []crdt.Delta) ([]replica.ViewRow, error) {
		root := withoutNames(docvalue.Apply(nil, content))
		if !c.isTypeOf(root) || (c.docType != "" && isBlank(root)) { // an import fills its pages after it has made all
			return nil, nil
		}
		p := Page[T]{PageInfo: pageInfoOf(page)}
		c.decode(root, reflect.ValueOf(&p.Value).Elem())
		return collectRows(p, f)
	}

	// A forgotten Version does no harm if the fields have changed too.
	version := sha256.Sum256(fmt.Appendf(nil, "%q %q %v %v", w.index.app.versionOf(f, o), c.docType, fieldsOf[T](), fieldsOf[R]()))
	rows, err := w.space.OpenView(replica.ViewOptions{Name: name, Version: hex.EncodeToString(version[:16]), Rows: rowsOf})
	if err != nil {
		return nil, err
	}
	return &View[R]{name, rows}, nil
}

func collectRows[T, R any](p Page[T], f func(Page[T], func(R, ...any))) (rows []replica.ViewRow, failed error) {
	f(p, func(row R, key ...any) {
		if failed != nil {
			return
		}
		encoded, keyErr := Key(key).append(nil)
		value, err := json.Marshal(&row)
		if err == nil { // or else this row would fail every read of its range
			err = json.Unmarshal(value, new(R))
		}
		rows = append(rows, replica.ViewRow{Key: encoded, Value: value})
		failed = errors.Join(keyErr, err)
	})
	return rows, failed
}

// hasOnlyHiddenFields reports whether JSON would lose all of a struct.
func hasOnlyHiddenFields(t reflect.Type) bool {
	if t.Kind() != reflect.Struct || t.NumField() == 0 {
		return false
	}
	p := reflect.PointerTo(t)
	encodesItself := p.Implements(reflect.TypeFor[json.Marshaler]()) || p.Implements(reflect.TypeFor[encoding.TextMarshaler]())
	return !encodesItself && !slices.ContainsFunc(reflect.VisibleFields(t), reflect.StructField.IsExported)
}

// fieldsOf describes a type, and the fields of a struct.
func fieldsOf[T any]() (list []any) {
	t := reflect.TypeFor[T]()
	if t.Kind() == reflect.Struct {
		for _, f := range reflect.VisibleFields(t) {
			list = append(list, f.Name, f.Type, f.Tag)
		}
	}
	return append(list, t)
}

// versionOf returns a text that changes whenever a view's function may have. Go cannot compare functions, so the default
// is the build of the program.
func (a *App) versionOf(f any, o ViewOptions) string {
	if o.Version != "" {
		return o.Version
	}
	return runtime.FuncForPC(reflect.ValueOf(f).Pointer()).Name() + " " + a.build
}

// identifyBuild describes the program's file. In a library that file is another program's, so the result is random.
func identifyBuild() string {
	build, ok := debug.ReadBuildInfo()
	isProgram := func(s debug.BuildSetting) bool {
		return s.Key == "-buildmode" && (s.Value == "exe" || s.Value == "pie")
	}
	if !ok || !slices.ContainsFunc(build.Settings, isProgram) {
		return rand.Text()
	}
	path, err := os.Executable()
	if err != nil {
		return rand.Text()
	}
	file, err := os.Stat(path)
	if err != nil {
		return rand.Text()
	}
	return fmt.Sprintln(path, file.Size(), file.ModTime().UnixNano(), build.Main.Version)
}

// Close stops the view's updates, and ends its calls. Its rows stay on disk, and the next OpenView brings them up to date.
func (v *View[R]) Close() { v.rows.Close() }

// DeleteView removes the rows of a view that the app no longer uses. The error is [ErrName] while it is open.
func (w *Workspace) DeleteView(ctx context.Context, name string) error {
	return w.space.DeleteView(ctx, name)
}

// Range selects consecutive rows of a view. The zero value selects all.
//
// The error is [ErrValue] if Min exceeds Max, or if the range is empty because a part has another type or direction than
// all the rows have there.
type Range struct {
	// Prefix selects the rows whose keys begin with these parts.
	Prefix Key
	// Min and Max are the least and the greatest value of the part that follows Prefix, in whichever direction that is
	// sorted. Both are included. Default: no bound.
	Min, Max any
	// Reverse begins with the last row.
	Reverse bool
	// After continues a result after the row with this Place, even if that row has moved or gone. Default: from the start.
	After string
	// Limit is the most rows to return. Default: all.
	Limit int
}

func (r Range) encode() (replica.Range, error) {
	after, err := hex.DecodeString(r.After)
	if err != nil {
		return replica.Range{}, fmt.Errorf("%w: After is not the Place of a row", ErrValue)
	}
	spans, err := r.spans()
	return replica.Range{Spans: spans, After: after, Reverse: r.Reverse, Limit: r.Limit, Explain: r.checkTypes}, err
}

// Row is a row of a view.
type Row[R any] struct {
	ID    string `json:"id"` // of its page
	Value R      `json:"value"`
	Place string `json:"place"` // for Range.After
}

// Result is the rows of a range at one moment.
type Result[R any] struct {
	Rows []Row[R] `json:"rows"`
	// Total counts the rows of the range, without its After and Limit.
	Total int `json:"total"`
	// Partial means that the view is still being computed, so that rows may be missing or old. Only Watch yields that.
	Partial bool `json:"partial,omitempty"`
	// Failed has the cause, by ID, for each page of the workspace whose rows could not be computed: it is damaged, or the
	// function has panicked, or has added an invalid key or row, or too many. The other pages are not affected.
	Failed map[string]error `json:"-"`
}

// Read returns the rows of a range. They show every change that this device had stored before the call, so it waits
// while the view is being computed.
func (v *View[R]) Read(ctx context.Context, r Range) (Result[R], error) {
	encoded, err := r.encode()
	if err != nil {
		return v.decode(replica.Result{}, err)
	}
	return v.decode(v.rows.Read(ctx, encoded))
}

// Watch yields the rows of a range at once, and again whenever they or their total change, until ctx ends. A slow
// consumer skips results.
func (v *View[R]) Watch(ctx context.Context, r Range) iter.Seq2[Result[R], error] {
	return func(yield func(Result[R], error) bool) {
		encoded, err := r.encode()
		if err != nil {
			yield(v.decode(replica.Result{}, err))
			return
		}
		for found, err := range v.rows.Watch(ctx, encoded) {
			result, err := v.decode(found, err)
			if !yield(result, err) || err != nil {
				return
			}
		}
	}
}

func (v *View[R]) decode(found replica.Result, err error) (Result[R], error) {
	result := Result[R]{Rows: make([]Row[R], len(found.Rows)), Total: found.Total, Partial: found.Partial}
	for i, row := range found.Rows {
		result.Rows[i] = Row[R]{ID: row.Page.String(), Place: hex.EncodeToString(row.Place)}
		err = cmp.Or(err, json.Unmarshal(row.Value, &result.Rows[i].Value))
	}
	if err != nil {
		return Result[R]{}, fmt.Errorf("read view %q: %w", v.name, err)
	}

	for _, f := range found.Failed {
		if result.Failed == nil {
			result.Failed = make(map[string]error)
		}
		result.Failed[f.Page.String()] = f.Err
	}
	return result, nil
}
