// Checks that all voters of the metadata quorum fetch from the leader. No other check detects a dead controller-only
// node.
import { metadataQuorum } from '../../remote/quorum.ts'
import type { Remote } from '../../remote/remote.ts'
import type { Finding } from './finding.ts'

/** A voter that has not fetched for this long is reported. A running voter fetches at least twice a second. */
const SILENT_MS = 5000

export async function checkVoters(remote: Remote): Promise<readonly Finding[]> {
  const { currentVoters = [], observers = [] } = (await metadataQuorum(remote, { from: 1 })) ?? {}
  if (currentVoters.length <= 1) return []
  const sinceMs = Math.max(...currentVoters.map(each => each.lastFetchTimestamp)) - SILENT_MS
  const silent = currentVoters.filter(each => each.lastFetchTimestamp < sinceMs)
  if (silent.length === 0) return [{ level: 'ok', text: `all ${currentVoters.length} voters follow the controller` }]
  return silent.map(({ replicaId: id }) =>
    observers.some(each => each.replicaId === id && each.lastFetchTimestamp >= sinceMs)
      ? {
          level: 'warning',
          text: `voter ${id} runs with a new directory or without the controller role, and does not vote`,
          advice: `moldau quorum add ${id}`
        }
      : {
          level: 'warning',
          text: `voter ${id} does not fetch the metadata`,
          advice: `start it, or if it will not return: moldau quorum remove ${id}`
        }
  )
}
