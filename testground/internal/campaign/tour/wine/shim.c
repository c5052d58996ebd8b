// The parts of Windows 10 that Go needs and Wine 8 lacks. Built as bcryptprimitives.dll, which Go loads first.
#include <winsock2.h>
#include <windows.h>
#include <stdio.h>
#include <string.h>

BOOLEAN NTAPI SystemFunction036(PVOID, ULONG);
__declspec(dllexport) BOOL WINAPI ProcessPrng(PBYTE p, SIZE_T n) { return SystemFunction036(p, n); }

// Go falls back on the older way to delete only if the newer one is refused as an old Windows refuses it.
static LONG (WINAPI *setInformation)(HANDLE, void *, void *, ULONG, int);
static LONG WINAPI mySetInformation(HANDLE h, void *io, void *p, ULONG n, int class) {
	return class == 64 || class == 65 ? (LONG)0xC0000003 : setInformation(h, io, p, n, class);
}

// net.ListenUDP turns off reports that Wine does not make (SIO_UDP_CONNRESET, SIO_UDP_NETRESET).
static int WINAPI myIoctl(SOCKET s, DWORD code, void *in, DWORD inSize, void *out, DWORD outSize, DWORD *n, WSAOVERLAPPED *o, LPWSAOVERLAPPED_COMPLETION_ROUTINE f) {
	if (code == 0x9800000C || code == 0x9800000F) return *n = 0;
	return WSAIoctl(s, code, in, inSize, out, outSize, n, o, f);
}

// AF_UNIX becomes TCP on loopback, and the socket's file holds the port. It has no permissions: for tests only.
static SOCKET WINAPI mySocket(int family, int type, int protocol, WSAPROTOCOL_INFOW *info, GROUP g, DWORD flags) {
	return WSASocketW(family == AF_UNIX ? AF_INET : family, type, protocol, info, g, flags);
}
static HANDLE portFile(const struct sockaddr *a, DWORD access, DWORD how) {
	WCHAR path[128];
	MultiByteToWideChar(CP_UTF8, 0, a->sa_data, -1, path, 128);
	return CreateFileW(path, access, 7, NULL, how, 0, NULL);
}
static int refuse(int code) { WSASetLastError(code); return SOCKET_ERROR; }
static SOCKET bound = INVALID_SOCKET; // Go asks for a listener's name right after bind
static char boundName[110];
static int WINAPI myName(SOCKET s, struct sockaddr *a, int *size) {
	if (s != bound) return getsockname(s, a, size);
	memcpy(a, boundName, *size = sizeof boundName);
	bound = INVALID_SOCKET;
	return 0;
}
static int WINAPI myBind(SOCKET s, const struct sockaddr *a, int size) {
	if (a->sa_family != AF_UNIX) return bind(s, a, size);
	struct sockaddr_in in = {AF_INET, 0, {{{127, 0, 0, 1}}}};
	DWORD n;
	memcpy(memset(boundName, 0, sizeof boundName), a, size);
	size = sizeof in;
	if (bind(s, (void *)&in, size) || getsockname(s, (void *)&in, &size)) return SOCKET_ERROR;
	HANDLE f = portFile(a, GENERIC_WRITE, CREATE_NEW);
	if (f == INVALID_HANDLE_VALUE) return refuse(GetLastError() == ERROR_FILE_EXISTS ? WSAEADDRINUSE : WSAENETDOWN);
	WriteFile(f, &in.sin_port, 2, &n, NULL);
	CloseHandle(f);
	bound = s;
	return 0;
}
static int WINAPI myConnect(SOCKET s, const struct sockaddr *a, int size) {
	if (a->sa_family != AF_UNIX) return connect(s, a, size);
	struct sockaddr_in in = {AF_INET, 0, {{{127, 0, 0, 1}}}};
	DWORD n;
	HANDLE f = portFile(a, GENERIC_READ, OPEN_EXISTING);
	if (f == INVALID_HANDLE_VALUE) return refuse(WSAECONNREFUSED);
	ReadFile(f, &in.sin_port, 2, &n, NULL);
	CloseHandle(f);
	return connect(s, (void *)&in, sizeof in);
}

static FARPROC WINAPI myProc(HMODULE m, LPCSTR name) {
	FARPROC real = GetProcAddress(m, name);
	if (!real || (ULONG_PTR)name < 0x10000) return real;
	char plain[200] = ""; // WINE_PLAIN=NAME,… leaves these calls as Wine has them, to tell its gaps from a program's faults
	if (GetEnvironmentVariableA("WINE_PLAIN", plain, sizeof plain) && strstr(plain, name)) return real;
	if (!strcmp(name, "NtSetInformationFile")) return setInformation = (void *)real, (FARPROC)mySetInformation;
	if (!strcmp(name, "WSAIoctl")) return (FARPROC)myIoctl;
	if (!strcmp(name, "WSASocketW")) return (FARPROC)mySocket;
	if (!strcmp(name, "bind")) return (FARPROC)myBind;
	if (!strcmp(name, "getsockname")) return (FARPROC)myName;
	if (!strcmp(name, "connect")) return (FARPROC)myConnect;
	return real;
}

// Go finds system calls by GetProcAddress, which this replaces among the program's imports.
BOOL WINAPI DllMain(HINSTANCE self, DWORD why, void *unused) {
	if (why != DLL_PROCESS_ATTACH) return TRUE;
	char *base = (char *)GetModuleHandleW(NULL);
	IMAGE_NT_HEADERS *nt = (void *)(base + ((IMAGE_DOS_HEADER *)base)->e_lfanew);
	IMAGE_IMPORT_DESCRIPTOR *d = (void *)(base + nt->OptionalHeader.DataDirectory[IMAGE_DIRECTORY_ENTRY_IMPORT].VirtualAddress);
	void *real = GetProcAddress(GetModuleHandleA("kernel32.dll"), "GetProcAddress");
	for (DWORD old; d->Name; d++)
		for (void **slot = (void *)(base + d->FirstThunk); *slot; slot++)
			if (*slot == real && VirtualProtect(slot, sizeof *slot, PAGE_READWRITE, &old)) *slot = myProc;
	return TRUE;
}
