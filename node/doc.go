// Package node embeds a p2pnode peer in a Go program.
//
// Most programs need [Open] and [Node.Close], [Node.Add] to publish a file, [Node.OpenFile] to fetch one, and
// [Node.Pin] to keep it. The zero [Options] keep everything in memory; set Repo to store it on disk.
//
//	n, err := node.Open(ctx, node.Options{Repo: dir})
//	...
//	defer n.Close()
//	root, err := n.Add(ctx, r, node.AddOptions{})
//
// # Tasks
//
// The first method of each group has an example.
//
//   - Add files: [Node.Add] for a file, [Node.NewAdd] for a directory; [Node.CheckRoom], [Node.InPlace]. Advertise
//     them: [Node.Provide], [Node.ProvideAll], [Node.Offer].
//   - Read and fetch files: [Node.FS], [Node.FSContext], [Node.OpenFile], [Node.OpenParts], [Node.Get], [Node.List].
//     Find sources: [Node.FindProviders], [Node.Offers]. Track fetches: [Node.Transfers], [Node.Downloads],
//     [Node.RemoveDownload].
//   - Keep or free content: [Node.Pin], [Node.UpdatePin], [Node.PinDirect], [Node.Pins], [Node.Unpin], [Node.GC].
//   - Share privately: the receiver calls [Node.OpenTicket], [Node.ConfirmDownload] when it has saved the content,
//     and [Node.Part] before it closes. The sender adds with
//     AddOptions.Share and calls [Node.Ticket] or [Node.BrowserTicket]. Track shares: [Node.Shares], [Node.Tickets],
//     [Node.Receivers], [Node.Downloaders], [Node.IsOut]. End them: [Node.Withdraw], [Node.Unshare]. Reach distant receivers:
//     [Node.AddRoutes], [Node.TicketRoute].
//   - Follow the versions that are added with ShareOptions.Live: [Node.Follow], [Node.Newest], [Node.PinNewest],
//     [Node.FollowingPins], [Node.UnpinNewest].
//   - Look after a live share: [Node.Copies], [Node.WantCopies], [Node.WaitCopies], [Node.ForgetFollower],
//     [Node.LiveVersions], [Node.RevertLive].
//   - Publish and resolve IPNS names: [Node.PublishName], [Node.Names], [Node.ResolveName], [Node.ResolvePath],
//     [Node.GetValue], [Node.GetCachedValue]. Their keys: [Node.GenerateKey], [Node.Keys], [Node.ImportKey],
//     [Node.ExportKey], [Node.RenameKey], [Node.RemoveKey].
//   - Edit CRDT documents: [Node.Docs], [Node.ShareDoc], [Node.JoinDoc], [Node.RecoverDoc]. Link devices: [Node.Link],
//     [Node.JoinLink]. Attach files: [Node.Attach], [Node.OpenAttachment], [Node.Attachments], [Node.FetchAttachments],
//     [Node.SetFetchAttachments], [Node.ConfirmAttachments].
//   - Run a protocol of your own: [Node.Listen], [Node.Dial], [Node.Advertise], [Node.Find]; [Node.Host].
//   - Send messages on topics: [Node.Subscribe], [Node.PublishMessage], [Node.Topics], [Node.TopicPeers],
//     [Node.Gossip].
//   - Reach peers: [Node.Connect], [Node.Disconnect], [Node.ID], [Node.Addrs], [Node.Peers], [Node.Identify]. Stay
//     connected: [Node.AddPeering], [Node.RemovePeering], [Node.Peering]. Ban or allow them: [Node.BanPeer],
//     [Node.AllowPeer], [Node.PeerScore], [Node.PeerScores]. Use or run a relay: [Node.Relays], [Node.Reservations],
//     [Node.RelayPolicy], [Node.SetRelayPolicy].
//   - Work with CAR files and blocks: [Node.ExportCAR], [Node.ImportCAR], [Node.NewImport], [Node.NewBlockWriter],
//     [Node.Session], [Node.Local], [Node.Lend], [Node.Blocks], [Node.RemoveBlocks].
//   - Serve untrusted clients: [Node.Public], [Node.IsPublished]. Apply denylists: [Node.CheckPath], [Node.CheckName],
//     [Node.DenylistWarnings].
//   - Protect data: [Node.Backup], [Node.Restore], [Node.Verify].
//   - Operate the node: [Node.Ready], [Node.Stats], [Node.Limits], [Node.SetLimits], [Node.Close]. Diagnose it:
//     [Node.Doctor], [Node.DoctorContent], [Node.DoctorPeer], [Node.DoctorOf].
//
// The package only assembles the protocols; its methods forward to inner packages, which hold the policy. To see how
// the parts are connected, read Open in node.go first, then repo.go for storage and network.go for the protocols.
//
// # Contracts
//
// An acknowledged write survives a process crash and a power loss: blocks are durable before their pin, and the pin
// before the CID is returned. Garbage collection never removes a block that is pinned or shared, or that a running
// call has written or is reading.
//
// The following holds for Node and every value that it returns:
//
//   - Close may be called at any time, even from a callback or a loop body. Running and later calls fail with
//     ErrClosed, or its equivalent in gossip and replica. Methods that report state, such as Stats, keep working.
//   - A slice argument may be reused after the call, and a returned slice belongs to the caller. The bytes of a
//     block.Block are shared and read-only.
//   - A call returns when its context ends, even if its io.Reader or io.Writer blocks. A stream with deadlines,
//     such as a net.Conn, is interrupted and left without a deadline. On any other stream, one Read or Write stays
//     pending until it unblocks or is closed.
//   - A zero CID, path or peer ID, a nil stream, and a zero Node, File or Adder cause errors.
package node
