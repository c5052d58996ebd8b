package outfile

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"unsafe"

	"golang.org/x/sys/windows"
)

// IsExposed reports whether a group of ordinary users has access to a file or folder, as on every drive outside the
// profile, and on FAT. A single account in the access list is there by choice.
func IsExposed(path string) bool {
	sd, err := windows.GetNamedSecurityInfo(path, windows.SE_FILE_OBJECT, windows.DACL_SECURITY_INFORMATION)
	if err != nil || sd == nil {
		return err == nil || Unsupported(err)
	}
	list, _, _ := sd.DACL()
	if list == nil {
		return true
	}
	const content = windows.FILE_READ_DATA | windows.FILE_WRITE_DATA | windows.GENERIC_READ | windows.GENERIC_WRITE | windows.GENERIC_ALL
	for i := range uint32(list.AceCount) {
		var e *windows.ACCESS_ALLOWED_ACE
		if windows.GetAce(list, i, &e) == nil && e.Header.AceType == windows.ACCESS_ALLOWED_ACE_TYPE && e.Mask&content != 0 &&
			isUserGroup((*windows.SID)(unsafe.Pointer(&e.SidStart))) {
			return true
		}
	}
	return false
}

func isUserGroup(id *windows.SID) bool {
	if strings.HasPrefix(id.String(), "S-1-5-21-") { // of this machine or its domain
		_, _, kind, _ := id.LookupAccount("")
		return kind == windows.SidTypeGroup || kind == windows.SidTypeAlias
	}
	return slices.ContainsFunc([]windows.WELL_KNOWN_SID_TYPE{windows.WinWorldSid, windows.WinAuthenticatedUserSid,
		windows.WinInteractiveSid, windows.WinNetworkSid, windows.WinBuiltinUsersSid, windows.WinBuiltinGuestsSid}, id.IsWellKnown)
}

// Restrict leaves an exposed file or folder to its owner, this user, the system and the administrators. It does the
// work of a private mode, which Windows ignores. IsExposed shows whether that was possible.
func Restrict(path string) {
	user, err := windows.GetCurrentProcessToken().GetTokenUser()
	if err != nil || !IsExposed(path) {
		return
	}
	inherit := ""
	if info, err := os.Stat(path); err == nil && info.IsDir() {
		inherit = "OICI"
	}
	sd, err := windows.SecurityDescriptorFromString(fmt.Sprintf(
		"D:P(A;%[1]s;FA;;;S-1-3-4)(A;%[1]s;FA;;;%[2]s)(A;%[1]s;FA;;;SY)(A;%[1]s;FA;;;BA)", inherit, user.User.Sid))
	if err != nil {
		return
	}
	list, _, _ := sd.DACL()
	const protectedList = windows.DACL_SECURITY_INFORMATION | windows.PROTECTED_DACL_SECURITY_INFORMATION
	if windows.SetNamedSecurityInfo(path, windows.SE_FILE_OBJECT, protectedList, nil, nil, list, nil) == nil && !IsExposed(path) {
		return
	}
	// That call reaches a folder's content too, but Wine's adds the parent's entries again.
	name, _ := windows.UTF16PtrFromString(path)
	if h, err := windows.CreateFile(name, windows.WRITE_DAC, 0, nil, windows.OPEN_EXISTING, windows.FILE_FLAG_BACKUP_SEMANTICS, 0); err == nil {
		_ = windows.SetKernelObjectSecurity(h, windows.DACL_SECURITY_INFORMATION, sd)
		windows.CloseHandle(h)
	}
}
