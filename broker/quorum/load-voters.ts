// Loads the voter set and this node's vote at startup. The sources of the voter set, by precedence: the log or a
// snapshot, the bootstrap snapshot written by `format`, the settings.

import type { QuorumState } from '../../protocol/cluster/quorum-state.ts'
import { MoldauError } from '../../protocol/failure.ts'
import { ZERO_UUID } from '../../protocol/types.ts'
import { checkSnapshot, type MetadataBatch, snapshotVoters } from '../../replication/metadata/batches.ts'
import type { StoredVote } from '../../replication/quorum/state.ts'
import {
  dynamicVoters,
  isOnlyVoter,
  staticVoters,
  VoterHistory,
  type VoterSet
} from '../../replication/quorum/voters.ts'
import type { Files } from '../../storage/files/files.ts'
import type { Log } from '../../storage/log/log.ts'
import type { Logger } from '../runtime/logger.ts'
import type { QuorumSetup } from './setup.ts'
import { hasGrowthMark } from './stored/growth-mark.ts'
import type { LoadedSnapshot } from './stored/metadata-snapshots.ts'
import { refuseSecondCluster } from './stored/second-cluster-mark.ts'
import { forgetQuorumState, quorumStateFile } from './stored/state-file.ts'

export interface LoadOptions {
  readonly log: Log
  readonly files: Files
  readonly setup: QuorumSetup
  /** Files that may contain the first records of a new cluster. The first file that has records is used. Voters can
   *  only be in `bootstrapFiles[0]`. */
  readonly bootstrapFiles: readonly string[]
  /** True if the directory has a meta.properties file, written by an operator or by this node earlier. */
  readonly isFormatted: boolean
  /** Returns true if a node has used the directory before. */
  readonly wasUsedBefore: () => Promise<boolean>
  readonly logger: Logger
}

export interface LoadedVote {
  readonly stored: StoredVote | null
  /** False if an earlier process of this voter may have cast a vote or acknowledged records, and that vote or those
   *  records are now lost. */
  readonly isFormatted: boolean
  /** True if the directories show that the cluster has run before. The evidence outlasts further restarts. */
  readonly hadMetadata?: boolean
}

export interface LoadedVoters {
  readonly voters: VoterHistory
  /** True if this node is certainly the only voter. */
  readonly isAlone: boolean
  /** True if the directory has the growth mark. */
  readonly hasGrown: boolean
}

/** Throws ERR_WRONG_DIRECTORY if the settings contradict the directory. */
export async function loadVoters(
  o: LoadOptions,
  state: QuorumState | null,
  snapshot: LoadedSnapshot | null,
  batches: readonly MetadataBatch[]
): Promise<LoadedVoters> {
  const { files, log, setup } = o
  const { directory } = log
  const [hasGrown] = await Promise.all([hasGrowthMark(files, directory), refuseSecondCluster(files, directory)])
  // True if the cluster has had other voters, and this node has lost its quorum-state file or its log. The remaining
  // files may date from when this node was the only voter, so they do not prove that it is still the only voter.
  const hasLostPast = (state === null || log.logEndOffset === 0) && hasGrown
  const isStatic = batches.length > 0 && batches.every(batch => batch.voters === null)
  const formatted = snapshot || isStatic ? null : await formattedVoters(o)
  const history = new VoterHistory(formatted ?? configuredVoters(setup, hasLostPast ? null : state))
  if (hasGrown && formatted === null && isOnlyVoter(history.latest, setup.self)) history.forgetConfigured()
  if (snapshot) history.restart(snapshot.voters, snapshot.endOffset)
  for (const { voters, endOffset } of batches) if (voters) history.append(voters, endOffset)
  const { latest } = history
  const isOnly = isOnlyVoter(latest, setup.self)
  if (state !== null && !hasLostPast && latest.kraftVersion === 0) checkStaticVoters(o, state, latest)
  const isAlone = isOnly && !hasLostPast
  if (isAlone && !setup.isController) {
    const why = 'this node is the only voter of its cluster, so process.roles must contain controller'
    throw new MoldauError('ERR_WRONG_DIRECTORY', `${directory}: ${why}`)
  }
  return { voters: history, isAlone, hasGrown }
}

async function formattedVoters({
  bootstrapFiles: [file],
  files,
  wasUsedBefore,
  log
}: LoadOptions): Promise<VoterSet | null> {
  const bytes = file === undefined ? null : await files.readFile(file)
  if (file === undefined || bytes === null) return null
  checkSnapshot(bytes, file)
  const voters = snapshotVoters(bytes)
  // Ignore a --standalone voter set if the log was lost: other voters may have joined since.
  const isLost = voters?.length === 1 && log.logEndOffset === 0 && (await wasUsedBefore())
  return voters === null || isLost ? null : dynamicVoters(voters, 0)
}

/**
 * The static voters from the settings. A node that was its cluster's only voter stays a voter when
 * controller.quorum.bootstrap.servers is added to its settings.
 */
function configuredVoters({ configuredVoters, self }: QuorumSetup, state: QuorumState | null): VoterSet {
  const wasAlone = state?.currentVoters.length === 1 && state.currentVoters[0] === self.nodeId
  return staticVoters(
    configuredVoters.length === 0 && wasAlone ? [{ ...self, directoryId: ZERO_UUID }] : configuredVoters
  )
}

/**
 * Throws if the configured static voters differ from the voters in the quorum-state file, because voters with different
 * lists could elect two leaders. On an observer, the list may change.
 */
function checkStaticVoters({ log, setup: { self } }: LoadOptions, state: QuorumState, set: VoterSet): void {
  const configured = set.voters.map(voter => voter.nodeId)
  const known = state.currentVoters
  const isSame = known.length === configured.length && configured.every(id => known.includes(id))
  const isObserver = ![...known, ...configured].includes(self.nodeId)
  // A quorum-state file of version 1 lists no voters. A node with static voters can have this file version if the
  // records that upgraded to kraft.version 1 were truncated from the log.
  if (state.version === 0 ? isSame || isObserver : !isOnlyVoter(set, self)) return
  const named = state.version === 0 ? `the voters [${known}]` : 'voters that change at run time'
  throw new MoldauError(
    'ERR_WRONG_DIRECTORY',
    `${quorumStateFile(log.directory)}: it names ${named}, this node is configured with [${configured}]`
  )
}

/** If this node is not the only voter and has lost its vote or all of its records, the node counts as a node with an
 *  empty directory, even if meta.properties exists. Otherwise this node could vote for a leader that lacks records
 *  which this node had acknowledged. If the records are lost, the vote is deleted too, because the next start may find
 *  some of the records again. */
export async function loadVote(
  o: LoadOptions,
  stored: StoredVote | null,
  { voters, isAlone }: Omit<LoadedVoters, 'hasGrown'>
): Promise<LoadedVote> {
  const { files, log, isFormatted, wasUsedBefore, logger } = o
  const hasRecords = log.logEndOffset > 0
  if (isAlone || (stored !== null && hasRecords)) return { stored, isFormatted }
  // The directory is new. A node without a list of voters can vote only under the id of this directory, so it cannot
  // have cast an earlier vote, and counts as formatted.
  if (!hasRecords && !(await wasUsedBefore())) {
    // A node that formats itself gets its former directory id again after it has lost its disk.
    const isVouchedFor = isFormatted && !(o.setup.formatsItself && voters.latest.kraftVersion === 1)
    return { stored, isFormatted: isVouchedFor || voters.latest.voters.length === 0 }
  }
  if (stored !== null) await forgetQuorumState(files, log.directory)
  const lost = hasRecords ? 'vote' : 'records'
  if (isFormatted) logger.warn({ directory: log.directory, lost }, 'metadata-quorum-past-lost')
  return { stored: null, isFormatted: false, hadMetadata: await wasUsedBefore() }
}
