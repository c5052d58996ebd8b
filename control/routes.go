package control

import (
	"net/http"
	"slices"

	"github.com/p2pnode/p2pnode/internal/doc/doctree"
)

const pathPrefix = "/api/v1/"

// A route is a row of the API's table. Its handler reads from the outside in: the form of the answer (server.go), the
// parameter or document that is prepared (handler.go), and the function that does the work.
type route struct {
	method, path string
	serve        http.HandlerFunc
}

// routes returns all routes. The file named above a group has its types, its client methods and its handlers, in that
// order.
func (s *server) routes() []route {
	return slices.Concat(s.readingRoutes(), s.nodeRoutes(), s.fileRoutes(), s.docRoutes(), s.memberRoutes())
}

func muxOf(routes []route) *http.ServeMux {
	mux := http.NewServeMux()
	for _, r := range routes {
		mux.Handle(r.method+" "+pathPrefix+r.path, r.serve)
	}
	return mux
}

// readingRoutes returns the GET routes. They stand apart, so that an app links no others: see ServeApp.
func (s *server) readingRoutes() []route {
	return []route{
		// api_daemon.go
		{"GET", "id", s.events(s.id)},
		{"GET", "status", s.events(s.status)},
		{"GET", "limits", s.events(s.limits)},
		{"GET", "doctor", s.events(s.doctor)},
		// api_stat.go
		{"GET", "stat", s.events(s.stat)},
		// api_peers.go
		{"GET", "peers", s.events(s.peers)},
		{"GET", "peers/score", s.events(s.scores)},
		// api_peering.go
		{"GET", "peering", s.events(s.peering)},
		// api_relay.go
		{"GET", "relay", s.events(s.relay)},
		// api_provide.go
		{"GET", "find", s.events(with((*params).cid, s.find))},
		{"GET", "offers", s.events(endless(with(flag("follow"), s.offers)))},
		// api_names.go
		{"GET", "key/ls", s.events(listed(s.keys))},
		{"GET", "name/ls", s.events(listed(s.names))},
		{"GET", "name/resolve", s.events(s.resolveName)},
		// api_pubsub.go
		{"GET", "pubsub/ls", s.events(listed(s.topics))},
		{"GET", "pubsub/peers", s.events(listed(s.topicPeers))},
		// api_inplace.go
		{"GET", "in-place", s.events(with((*params).cid, s.inPlace))},
		{"GET", "room", s.events(s.room)},
		// api_get.go
		{"GET", "get", s.data(s.get)},
		{"GET", "cat", s.data(s.cat)},
		// api_browse.go
		{"GET", "ls", s.events(with((*params).path, s.list))},
		{"GET", "entry", s.events(with((*params).path, s.entry))},
		{"GET", "diff", s.events(with((*params).path, s.diff))},
		// api_downloads.go
		{"GET", "transfers", s.events(s.transfers)},
		{"GET", "downloads/ls", s.events(s.downloads)},
		{"GET", "progress", s.events(s.progress)},
		// api_car.go
		{"GET", "car/export", s.data(s.carExport)},
		// api_pin.go
		{"GET", "pin/ls", s.events(s.pins)},
		// api_share.go
		{"GET", "shares/ls", s.events(s.shares)},
		{"GET", "shares/ticket", s.events(with((*params).cid, s.ticket))},
		// api_live.go
		{"GET", "live/exclusions", s.events(checked(s.exclusions))},
		// api_live_copies.go
		{"GET", "live/followers", s.events(checked(s.followers))},
		{"GET", "live/copies", s.events(checked(s.copies))},
		{"GET", "live/versions", s.events(checked(s.liveVersions))},
		// api_web.go
		{"GET", "links/ls", s.events(listed(s.links))},
		// api_doc.go
		{"GET", "doc/ls", s.events(s.onReplica(s.docList))},
		// api_doc_values.go
		{"GET", "doc/get", s.events(onDocWith(s, (*params).keys, s.docGet))},
		{"GET", "doc/at", s.events(s.docAt)},
		{"GET", "doc/watch", s.events(endless(s.onDoc(s.docWatch)))},
		// api_doc_history.go
		{"GET", "doc/log", s.events(s.onDoc(s.docLog))},
		{"GET", "doc/export", s.data(s.docExport)},
		// api_doc_attach.go
		{"GET", "doc/cat", s.data(s.docCat)},
		{"GET", "doc/attachments", s.events(s.onDoc(s.docAttachments))},
		{"GET", "doc/attachments/missing", s.events(s.docMissingAttachments)},
		{"GET", "doc/download", s.data(s.docDownload)},
		// api_doc_app.go
		{"GET", "doc/read", s.events(s.onCachedDoc(s.docRead))},
		{"GET", "doc/changes", s.events(endless(s.onCachedDoc(docChanges)))},
		{"GET", "doc/cursor", s.events(s.onCachedDoc(docCursor))},
		{"GET", "doc/locate", s.events(s.onCachedDoc(docLocate))},
		{"GET", "doc/delta", s.events(s.onCachedDoc(s.docReadDelta))},
		{"GET", "doc/deltas", s.events(endless(s.onCachedDoc(docDeltas)))},
		// api_doc_presence.go
		{"GET", "doc/presences", s.events(endless(s.onDoc(s.docPresences)))},
		{"GET", "doc/online", s.events(s.onReplica(s.docOnline))},
		// api_doc_members.go
		{"GET", "doc/members", s.events(s.onDoc(s.docMembers))},
		// api_workspace.go
		{"GET", "workspace/ls", s.events(s.onReplica(workspaceList))},
		{"GET", "workspace/watch", s.events(endless(s.onWorkspace(workspaceWatch)))},
		{"GET", "workspace/docs", s.events(s.onWorkspace(workspaceDocs))},
		{"GET", "workspace/status", s.events(s.onWorkspace(workspaceStatus))},
		// api_workspace_files.go
		{"GET", "workspace/export", s.data(s.workspaceExport)},
		// api_workspace_trash.go
		{"GET", "workspace/trash", s.events(s.onWorkspace(workspaceTrash))},
		// api_workspace_twins.go
		{"GET", "workspace/twins", s.events(s.onWorkspace(workspaceTwins))},
		// api_workspace_about.go
		{"GET", "workspace/title", s.events(s.onWorkspace(workspaceTitle))},
		{"GET", "workspace/former", s.events(s.onWorkspace(workspaceFormer))},
		{"GET", "workspace/creator", s.events(s.onWorkspace(workspaceCreator))},
		{"GET", "workspace/delivery", s.events(s.onWorkspace(workspaceDelivery))},
		// api_workspace_ownership.go
		{"GET", "workspace/ownership", s.events(s.onWorkspace(workspaceOwnership))},
		// api_device.go
		{"GET", "device/ls", s.events(s.onReplica(s.deviceList))},
		{"GET", "card", s.events(s.onReplica(s.card))},
		// api_keeper.go
		{"GET", "doc/keeper/ls", s.events(s.onDoc(s.docKeepers))},
		{"GET", "keeper/ls", s.events(s.onReplica(s.keptDocs))},
	}
}

func (s *server) nodeRoutes() []route {
	return []route{
		// api_daemon.go
		{"POST", "stop", s.events(s.stop)},
		{"POST", "ui", s.events(s.page)},
		{"POST", "limits", s.events(s.setLimits)},
		// api_pprof.go
		{"POST", "pprof", s.events(endless(s.pprof))},
		// api_peers.go
		{"POST", "peers/connect", s.events(s.connect)},
		{"POST", "peers/ban", s.events(with((*params).peer, s.ban))},
		{"POST", "peers/allow", s.events(with((*params).peer, s.allow))},
		// api_peering.go
		{"POST", "peering/add", s.events(s.addPeering)},
		{"POST", "peering/rm", s.events(with((*params).peer, s.removePeering))},
		// api_relay.go
		{"POST", "relay", s.events(s.setRelay)},
		// api_provide.go
		{"POST", "provide", s.events(with((*params).cid, s.provide))},
		{"POST", "provide/all", s.events(s.provideAll)},
		{"POST", "offer", s.events(s.offer)},
		// api_names.go
		{"POST", "key/gen", s.events(s.generateKey)},
		{"POST", "key/import", s.upload(s.importKey)},
		{"POST", "key/export", s.events(with(flag("pem"), s.exportKey))},
		{"POST", "key/rename", s.events(with(flag("replace"), s.renameKey))},
		{"POST", "key/rm", s.events(s.removeKey)},
		{"POST", "name/publish", s.events(s.publishName)},
		// api_pubsub.go
		{"POST", "pubsub/pub", s.upload(s.publishMessage)},
		{"POST", "pubsub/sub", s.events(endless(checked(s.subscribe)))},
	}
}

func (s *server) fileRoutes() []route {
	return []route{
		// api_add.go
		{"POST", "add", s.upload(s.add)},
		// loan.go
		{"POST", "loan", s.loan},
		// api_mount.go
		{"POST", "hold", s.events(endless(with((*params).cid, s.hold)))},
		// api_url.go
		{"POST", "url", s.events(with((*params).path, s.issueURL))},
		{"POST", "url/end", s.events(s.endURLs)},
		// api_assemble.go
		{"POST", "assemble", s.events(s.assemble)},
		{"POST", "assemble/{step}", s.events(s.assembleStep)},
		// api_downloads.go
		{"POST", "downloads/rm", s.events(with((*params).cid, s.removeDownload))},
		// api_car.go
		{"POST", "car/import", s.upload(checked(s.carImport))},
		{"POST", "car/import-parts", s.upload(checked(s.carImportParts))},
		// api_pin.go
		{"POST", "pin/add", s.events(with((*params).path, s.pin))},
		{"POST", "pin/update", s.events(s.updatePin)},
		{"POST", "pin/rm", s.events(with((*params).cid, s.unpin))},
		// api_repo.go
		{"POST", "gc", s.events(with(flag("dry-run"), s.gc))},
		{"POST", "verify", s.events(s.verify)},
		{"POST", "backup", s.data(s.backup)},
		// api_share.go
		{"POST", "shares/rm", s.events(with((*params).cid, s.unshare))},
		{"POST", "tickets/withdraw", s.events(s.withdraw)},
		{"POST", "shares/tell", s.events(s.tellReceivers)},
		{"POST", "shares/resume", s.events(with((*params).cid, s.resumeShare))},
		{"POST", "tickets/resume", s.events(s.resumeTicket)},
		{"POST", "tickets/browser", s.events(s.browserTicket)},
		{"POST", "tickets/open", s.events(s.openTicket)},
		{"POST", "routes/add", s.events(with(flag("port-mapping"), s.addRoutes))},
		// api_receipt.go
		{"POST", "tickets/receipt", s.events(with((*params).cid, s.confirmDownload))},
		// api_live.go
		{"POST", "live/exclusions", s.eventsUpTo(exclusionsBytesMax, checked(s.setExclusions))},
		{"POST", "live/move", s.events(checked(s.moveLive))},
		{"POST", "live/newest", s.events(checked(s.newest))},
		{"POST", "live/follow", s.events(endless(checked(s.follow)))},
		{"POST", "live/pin", s.events(checked(s.pinNewest))},
		{"POST", "live/unpin", s.events(checked(s.unpinNewest))},
		// api_live_copies.go
		{"POST", "live/copies", s.events(s.wantCopies)},
		{"POST", "live/wait", s.events(endless(s.waitCopies))},
		{"POST", "live/forget", s.events(s.forgetFollower)},
		{"POST", "live/revert", s.events(s.revertLive)},
		// api_web.go
		{"POST", "tickets/web", s.events(checked(s.webLink))},
		// api_tunnel.go
		{"POST", "links/tunnel", s.tunnel},
	}
}

func (s *server) docRoutes() []route {
	return []route{
		// api_doc.go
		{"POST", "doc/create", s.events(s.docCreate)},
		{"POST", "doc/fork", s.events(s.docFork)},
		{"POST", "doc/create-private", s.events(s.docCreatePrivate)},
		{"POST", "doc/fork-private", s.events(s.docForkPrivate)},
		{"POST", "doc/open", s.events(s.onReplica(s.docOpen))},
		{"POST", "doc/forget", s.events(s.onReplica(s.docForget))},
		// api_doc_values.go
		{"POST", "doc/set", s.eventsUpTo(opsBytesMax, s.docSet)},
		{"POST", "doc/rm", s.events(onDocWith(s, (*params).place, s.docRemove))},
		{"POST", "doc/text", s.upload(s.docText)},
		// api_doc_confirm.go
		{"POST", "doc/confirm", s.events(s.onDoc(s.docConfirm))},
		// api_doc_save.go
		{"POST", "doc/save", s.upload(s.docSave)},
		// api_doc_history.go
		{"POST", "doc/compact", s.events(onDocWith(s, flag("now"), s.docCompact))},
		{"POST", "doc/rebuild", s.events(s.docRebuild)},
		{"POST", "doc/import", s.upload(s.onReplica(s.docImport))},
		// api_doc_attach.go
		{"POST", "doc/attach", s.upload(onDocWith(s, (*params).place, s.docAttach))},
		{"POST", "doc/attachments/fetch", s.events(s.onDoc(s.docFetchAttachments))},
		{"POST", "doc/attachments/policy", s.events(s.docAttachmentPolicy)},
		{"POST", "doc/upload", s.upload(s.onCachedDoc(s.docUpload))},
		// api_doc_app.go
		{"POST", "doc/undo", s.events(s.onCachedDoc(revert((*doctree.Undoer).Undo)))},
		{"POST", "doc/redo", s.events(s.onCachedDoc(revert((*doctree.Undoer).Redo)))},
		{"POST", "doc/wait", s.events(s.onCachedDoc(docWait))},
		{"POST", "doc/edit", s.upload(s.onCachedDoc(docEdit))},
		{"POST", "doc/delta", s.upload(s.onCachedDoc(docEditDelta))},
		// api_doc_presence.go
		{"POST", "doc/presence", s.events(s.docSetPresence)},
		{"POST", "doc/online", s.events(s.docSetOnline)},
	}
}

func (s *server) memberRoutes() []route {
	return []route{
		// api_doc_members.go
		{"POST", "doc/share", s.events(s.ownersIfPrivate(s.docShare))},
		{"POST", "doc/grant", s.events(s.ownersIfPrivate(s.docGrant))},
		{"POST", "doc/invite", s.events(s.docInvite)},
		{"POST", "doc/role", s.events(s.docRole)},
		{"POST", "doc/revoke", s.events(s.docRevoke)},
		// api_doc_recover.go
		{"POST", "doc/recover", s.events(s.docRecover)},
		{"POST", "doc/recoverable", s.events(s.docRecoverable)},
		{"POST", "doc/reapply", s.events(s.docReapply)},
		// api_workspace.go
		{"POST", "workspace/create", s.events(s.workspaceCreate)},
		{"POST", "workspace/add", s.events(s.onWorkspace(workspaceAdd))},
		{"POST", "workspace/rename", s.events(s.onWorkspace(workspaceRename))},
		{"POST", "workspace/unlist", s.events(s.onWorkspace(workspaceUnlist))},
		{"POST", "workspace/revoke", s.events(s.onWorkspace(workspaceRevoke))},
		{"POST", "workspace/settle", s.events(s.onWorkspace(workspaceSettle))},
		{"POST", "workspace/keeper/wait", s.events(s.onWorkspace(workspaceWaitKept))},
		{"POST", "workspace/forget", s.events(s.onWorkspace(workspaceForget))},
		// api_workspace_files.go
		{"POST", "workspace/copy", s.events(s.onWorkspace(s.workspaceCopy))},
		{"POST", "doc/copy", s.events(s.docCopy)},
		{"POST", "workspace/import", s.upload(s.onWorkspace(s.workspaceImport))},
		// api_workspace_trash.go
		{"POST", "workspace/delete", s.events(s.onWorkspace(workspaceDelete))},
		{"POST", "workspace/restore", s.events(s.onWorkspace(workspaceRestore))},
		{"POST", "workspace/purge", s.events(s.onWorkspace(workspacePurge))},
		// api_workspace_twins.go
		{"POST", "workspace/merge", s.events(s.onWorkspace(workspaceMerge))},
		// api_workspace_about.go
		{"POST", "workspace/title", s.events(s.onWorkspace(workspaceSetTitle))},
		{"POST", "workspace/wait", s.events(s.onWorkspace(workspaceWaitDelivered))},
		// api_workspace_sync.go
		{"POST", "workspace/catch-up", s.events(s.onWorkspace(workspaceCatchUp))},
		// api_workspace_ownership.go
		{"POST", "workspace/own-new", s.events(s.onWorkspace(workspaceOwnNew))},
		// api_workspace_leave.go
		{"POST", "workspace/leave", s.events(s.onWorkspace(workspaceLeave))},
		{"POST", "workspace/take-over", s.events(s.onWorkspace(workspaceTakeOver))},
		// api_device.go
		{"POST", "device/link", s.events(with(flag("internet"), s.deviceLink))},
		{"POST", "device/join", s.events(checked(s.deviceJoin))},
		{"POST", "device/unlink", s.events(s.deviceUnlink)},
		// api_keeper.go
		{"POST", "doc/keeper/add", s.events(s.docAddKeeper)},
		{"POST", "doc/keeper/rm", s.events(onDocWith(s, (*params).peer, s.docRemoveKeeper))},
		{"POST", "doc/keeper/wait", s.events(onDocWith(s, (*params).heads, s.docSynced))},
		{"POST", "keeper/drop", s.events(s.dropKept)},
	}
}
