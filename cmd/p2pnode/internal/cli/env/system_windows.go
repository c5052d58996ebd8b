package env

import (
	"mime"
	"os"

	"golang.org/x/sys/windows"
	"golang.org/x/sys/windows/registry"
)

// AdaptProcess changes the defaults of Windows that would make commands differ from those on other systems. Call it
// first. undo restores the console, which outlives the process.
func AdaptProcess() (undo func()) {
	ignoreRegisteredTypes()
	disguisePlaceholders()
	console := windows.Handle(os.Stderr.Fd())
	var mode uint32
	if windows.GetConsoleMode(console, &mode) != nil ||
		windows.SetConsoleMode(console, mode|windows.ENABLE_PROCESSED_OUTPUT|windows.ENABLE_VIRTUAL_TERMINAL_PROCESSING) != nil {
		return func() {}
	}
	return func() { _ = windows.SetConsoleMode(console, mode) }
}

// takesEscapes reports whether a console interprets escape sequences. A legacy console prints them.
func takesEscapes(f *os.File) bool {
	var mode uint32
	return windows.GetConsoleMode(windows.Handle(f.Fd()), &mode) == nil && mode&windows.ENABLE_VIRTUAL_TERMINAL_PROCESSING != 0
}

// ignoreRegisteredTypes leaves package mime, which net/http and boxo ask, with its built-in table. At its first use it
// adds the types below HKEY_CLASSES_ROOT, where installers leave wrong ones. For that moment, and in this process alone,
// a key without extensions takes that place.
func ignoreRegisteredTypes() {
	blank, err := registry.OpenKey(registry.LOCAL_MACHINE, "SYSTEM", registry.READ)
	if err != nil {
		return
	}
	defer blank.Close()
	if override := windows.NewLazySystemDLL("advapi32.dll").NewProc("RegOverridePredefKey"); override.Find() == nil {
		const classes = ^uintptr(0x7fffffff) // HKEY_CLASSES_ROOT, with its sign extended
		override.Call(classes, uintptr(blank))
		mime.TypeByExtension(".css")
		override.Call(classes, 0)
	}
}

// disguisePlaceholders makes the placeholders of OneDrive and its like appear as regular files, which a read downloads.
// As reparse points they would be irregular, and left out.
func disguisePlaceholders() {
	const disguise = 1 // PHCM_DISGUISE_PLACEHOLDER
	if set := windows.NewLazySystemDLL("ntdll.dll").NewProc("RtlSetProcessPlaceholderCompatibilityMode"); set.Find() == nil {
		set.Call(disguise)
	}
}
