package node_test

import (
	"context"
	"encoding/json"
	"fmt"
	"path"
	"reflect"
	"runtime/debug"
	"strings"
	"testing"
	"time"
)

// hangTime is how long a call may take before it counts as hanging, on a loaded machine.
const hangTime = 30 * time.Second

func (m method) is(t trait) bool { return m.traits&t != 0 }
func (m method) owner() string   { return strings.TrimSuffix(m.name, path.Ext(m.name)) }

// call is a method with its receiver and arguments.
type call struct {
	method
	on     reflect.Value
	in     []reflect.Value
	cancel context.CancelCauseFunc // of the context that it, or its receiver, was given
	body   func()                  // runs for each element, if the method returns a sequence
	reuse  bool                    // the arguments are overwritten as soon as the method returns
}

// prepare makes a call of m. It must not run concurrently with other calls.
func (f *fixture) prepare(m method) *call {
	ctx, cancel := context.WithCancelCause(f.t.Context())
	c := &call{method: m, on: reflect.ValueOf(f.receiver(ctx, m.owner())), cancel: cancel, body: func() {}}
	if m.is(onPrivate) {
		c.on = reflect.ValueOf(f.private)
	}
	if !c.on.IsValid() || !c.fn().IsValid() {
		f.t.Fatalf("%s: the fixture has no such receiver or method", m.name)
	}
	if typ := c.fn().Type(); typ.NumIn() > 0 && typ.In(0) == reflect.TypeFor[context.Context]() {
		c.in = append(c.in, reflect.ValueOf(ctx))
	}
	if m.args != nil {
		for _, a := range m.args(f) {
			c.in = append(c.in, reflect.ValueOf(a))
		}
	}
	return c
}

func (c *call) fn() reflect.Value { return c.on.MethodByName(path.Ext(c.name)[1:]) }

// closeReceiver closes the receiver of c, and reports whether it can be closed.
func (c *call) closeReceiver() bool {
	for _, name := range []string{"Close", "Abort"} {
		if m := c.on.MethodByName(name); m.IsValid() {
			m.Call(nil)
			return true
		}
	}
	return false
}

// outcome is what a call has returned, with sequences unrolled.
type outcome struct {
	values   []reflect.Value
	err      error
	fallible bool // the method can return an error
	panicked string
}

func (c *call) run() (o outcome) {
	defer func() {
		if p := recover(); p != nil {
			o.panicked = fmt.Sprintf("%v\n%s", p, debug.Stack())
		}
	}()
	invoke := c.fn().Call
	if c.fn().Type().IsVariadic() {
		invoke = c.fn().CallSlice
	}
	results := invoke(c.in)
	if c.reuse {
		overwrite(c.in...)
	}
	o.take(results, c.body)
	return o
}

func (o *outcome) take(values []reflect.Value, body func()) {
	for _, v := range values {
		switch typ := v.Type(); {
		case typ == reflect.TypeFor[error]():
			if o.fallible = true; o.err == nil {
				o.err, _ = v.Interface().(error)
			}
		case typ.Kind() == reflect.Func && (typ.CanSeq() || typ.CanSeq2()) && !v.IsNil():
			o.fallible = o.fallible || typ.CanSeq2()
			v.Call([]reflect.Value{reflect.MakeFunc(typ.In(0), func(element []reflect.Value) []reflect.Value {
				o.take(element, body)
				body()
				return []reflect.Value{reflect.ValueOf(true)}
			})})
		default:
			o.values = append(o.values, v)
		}
	}
}

// String shows the exported content of the values.
func (o outcome) String() (s string) {
	for _, v := range o.values {
		text, _ := json.Marshal(v.Interface()) // empty for functions
		s += string(text)
	}
	return s
}

// start runs f, and returns a function that waits for it and fails the test on a panic or a hang.
func start(t *testing.T, name string, f func() outcome) (wait func() outcome) {
	done := make(chan outcome, 1)
	go func() { done <- f() }()
	return func() outcome {
		t.Helper()
		select {
		case o := <-done:
			if o.panicked != "" {
				t.Errorf("%s panics: %s", name, o.panicked)
			}
			return o
		case <-time.After(hangTime):
			panic(name + " hangs") // a failure would hang again in the cleanup
		}
	}
}

// do runs c, and cuts it short if it waits for nothing else.
func (c *call) do(t *testing.T) outcome {
	t.Helper()
	if c.is(waits) {
		defer time.AfterFunc(10*time.Millisecond, func() { c.cancel(nil) }).Stop()
	}
	return start(t, c.name, c.run)()
}

// overwrite clears every slice and map that a caller can reach from the values.
func overwrite(values ...reflect.Value) {
	for _, v := range values {
		switch v.Kind() {
		case reflect.Pointer, reflect.Interface:
			overwrite(v.Elem())
		case reflect.Struct:
			for field, value := range v.Fields() {
				if field.IsExported() {
					overwrite(value)
				}
			}
		case reflect.Slice, reflect.Map:
			for _, element := range v.Seq2() {
				overwrite(element)
			}
			v.Clear()
		}
	}
}

// withCallbacks returns v with hook added to the function that it is, or to those in its fields.
func withCallbacks(v reflect.Value, hook func()) (_ reflect.Value, found bool) {
	switch {
	case v.Kind() == reflect.Func && !v.IsNil():
		return reflect.MakeFunc(v.Type(), func(in []reflect.Value) []reflect.Value { hook(); return v.Call(in) }), true
	case v.Kind() != reflect.Struct:
		return v, false
	}
	changed := reflect.New(v.Type()).Elem()
	changed.Set(v)
	for _, field := range changed.Fields() {
		if field.CanSet() && field.Kind() == reflect.Func && !field.IsNil() {
			hooked, _ := withCallbacks(reflect.ValueOf(field.Interface()), hook)
			field.Set(hooked)
			found = true
		}
	}
	return changed, found
}
