package connstats

import (
	"time"
	"unsafe"

	"golang.org/x/sys/windows"
)

// sioTCPInfo is SIO_TCP_INFO, and tcpInfo is TCP_INFO_v0, both of mstcpip.h.
const sioTCPInfo = windows.IOC_INOUT | windows.IOC_VENDOR | 39

type tcpInfo struct {
	State, Mss                                                            uint32
	ConnectionTimeMs                                                      uint64
	TimestampsEnabled                                                     bool
	RttUs, MinRttUs, BytesInFlight, Cwnd, SndWnd, RcvWnd, RcvBuf          uint32
	BytesOut, BytesIn                                                     uint64
	BytesReordered, BytesRetrans, FastRetrans, DupAcksIn, TimeoutEpisodes uint32
	SynRetrans                                                            uint8
}

func tcpStats(fd uintptr) (Stats, error) {
	var info tcpInfo
	var version, size uint32
	err := windows.WSAIoctl(windows.Handle(fd), sioTCPInfo,
		(*byte)(unsafe.Pointer(&version)), uint32(unsafe.Sizeof(version)),
		(*byte)(unsafe.Pointer(&info)), uint32(unsafe.Sizeof(info)), &size, nil, 0)
	if err != nil {
		return Stats{}, err
	}
	lost := int64(info.BytesRetrans)
	return Stats{
		RTT: time.Duration(info.RttUs) * time.Microsecond, Window: int64(info.Cwnd),
		Sent: int64(info.BytesOut) - lost, Lost: lost, Received: int64(info.BytesIn),
	}, nil
}
