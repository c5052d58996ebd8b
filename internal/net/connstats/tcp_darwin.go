package connstats

import (
	"time"

	"golang.org/x/sys/unix"
)

func tcpStats(fd uintptr) (Stats, error) {
	info, err := unix.GetsockoptTCPConnectionInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_CONNECTION_INFO)
	if err != nil {
		return Stats{}, err
	}
	lost := int64(info.Txretransmitbytes)
	return Stats{
		RTT: time.Duration(info.Srtt) * time.Millisecond, Window: int64(info.Snd_cwnd),
		Sent: int64(info.Txbytes) - lost, Lost: lost, Received: int64(info.Rxbytes),
	}, nil
}
