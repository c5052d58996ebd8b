package connstats

import (
	"time"

	"golang.org/x/sys/unix"
)

func tcpStats(fd uintptr) (Stats, error) {
	info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
	if err != nil {
		return Stats{}, err
	}
	segment := int64(info.Snd_mss)
	return Stats{
		RTT: time.Duration(info.Rtt) * time.Microsecond, Window: int64(info.Snd_cwnd) * segment,
		MinRTT: time.Duration(info.Min_rtt) * time.Microsecond, Jitter: time.Duration(info.Rttvar) * time.Microsecond,
		Sent: int64(info.Bytes_acked), Lost: int64(info.Bytes_retrans), Received: int64(info.Bytes_received),
		Segments: int64(info.Data_segs_in), Acknowledged: int64(info.Bytes_acked), Timeouts: int(info.Retransmits),
	}, nil
}
