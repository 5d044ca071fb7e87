// FetchSnapshot, versions 0-1: returns a part of a metadata snapshot. A node needs the snapshot if the node's log ends
// before the leader's log begins (KIP-630).
import { fetchSnapshot } from '../../../protocol/messages/fetch-snapshot.ts'
import { handler } from '../base/handler.ts'

export const onFetchSnapshot = handler(
  fetchSnapshot,
  (request, _context, { controller }) => controller.metadataLog.server.fetchSnapshot(request),
  true
)
