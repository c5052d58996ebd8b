"""One peer of a libtorrent crowd, which crowd_libtorrent.go drives by lines on the standard streams."""
import os
import sys
import time

import libtorrent as lt

PORT = 6881
PIECE_SIZE = 256 << 10
file, folder, address = sys.argv[1:4]

# Each peer computes the same torrent.
files = lt.file_storage()
lt.add_files(files, file)
torrent = lt.create_torrent(files, PIECE_SIZE, lt.create_torrent.v1_only)
lt.set_piece_hashes(torrent, os.path.dirname(file))

# Plain TCP to the given peers only. A private address would count as a LAN's, whose peers are never choked.
session = lt.session({
    "listen_interfaces": f"{address}:{PORT}", "dht_bootstrap_nodes": "",
    "enable_dht": False, "enable_lsd": False, "enable_upnp": False, "enable_natpmp": False,
    "enable_outgoing_utp": False, "enable_incoming_utp": False,
    "out_enc_policy": int(lt.enc_policy.disabled), "in_enc_policy": int(lt.enc_policy.disabled),
})
classes = lt.ip_filter()
classes.add_rule("0.0.0.0", "255.255.255.255", 1 << lt.session.global_peer_class_id)
session.set_peer_class_filter(classes)

params = lt.add_torrent_params()
params.ti = lt.torrent_info(torrent.generate())
params.save_path = folder
params.flags &= ~(lt.torrent_flags.auto_managed | lt.torrent_flags.paused)
handle = session.add_torrent(params)


def answer_when(condition):
    while not condition(handle.status()):
        time.sleep(0.05)
    print("ok", flush=True)


answer_when(lambda s: s.state in (lt.torrent_status.downloading, lt.torrent_status.seeding))
for line in sys.stdin:
    verb, *peers = line.split()
    for peer in peers:
        handle.connect_peer((peer, PORT))
    if verb == "meet":
        answer_when(lambda s: s.num_peers >= len(peers))
    else:
        answer_when(lambda s: s.is_seeding)
