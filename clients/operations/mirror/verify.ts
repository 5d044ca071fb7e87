// Has all brokers compare their shares of a mirror with its source, and adds up what they have found.

import { randomUUID } from 'node:crypto'
import { type Difference, someOf, type Verified } from '../../../protocol/calls/mirror.ts'
import { isFailure, MoldauError } from '../../../protocol/failure.ts'
import type { BrokerId } from '../../../protocol/types.ts'
import { pause } from '../../cluster/pause.ts'
import { sum } from '../quantities.ts'
import { mayPass, type Requests, ResponseError } from '../requests/remote.ts'
import { askBroker, mirrorCluster, surveyMirrors } from './requests.ts'
import { type MirrorStatus, partitionsOf, statusOf, withoutPromoted } from './status.ts'
import { troublesOf, troubleText } from './troubles.ts'

export interface VerifyOptions {
  /** Default: all that are not promoted. */
  readonly topics?: readonly string[] | undefined
  /** Reads no records. */
  readonly isQuick?: boolean
  readonly onProgress?: ((text: string) => void) | undefined
}

export interface Verification extends Pick<Verified, 'differences' | 'unchecked' | 'groups'> {
  /** False if a partition, the groups or the settings could not be reached. */
  readonly isComplete: boolean
  readonly topics: number
  readonly records: number
  /** The offsets that are not copied yet. */
  readonly lagRecords: number | null
}

type Remote = Pick<Requests, 'to' | 'metadata'>
type Compared = Map<string, Verified['partitions'][number]>

interface Pass {
  readonly shares: readonly Verified[]
  readonly status: MirrorStatus
  /** Of the partitions that cannot be the same. */
  readonly troubles: readonly string[]
  /** The partitions that are still to be compared. */
  readonly left: readonly string[]
  readonly gaps: readonly string[]
}

/** Before the further passes, as long as none gets on. Together they outlast the election of a leader. */
const PAUSES_MS = [200, 1000, 3000, 6000]
/** Keeps a request below its size limit. */
const NAMED_MAX = 2000

/** What a change of leaders or the loss of a broker has interrupted is compared in a further pass. */
export async function verifyMirror(remote: Remote, name: string, options: VerifyOptions = {}): Promise<Verification> {
  const compared: Compared = new Map()
  let pass = await runPass(remote, name, options, compared)
  for (let fruitless = 0; pass.gaps.length > 0 && fruitless < PAUSES_MS.length;) {
    const before = compared.size
    options.onProgress?.(`trying again: ${pass.gaps[0]}`)
    await pause(PAUSES_MS[fruitless]!)
    pass = await runPass(remote, name, options, compared, pass.left.slice(0, NAMED_MAX))
    fruitless = compared.size > before ? 0 : fruitless + 1
  }
  const { shares, status, troubles, gaps } = pass
  const partitions = [...compared.values()]
  const differences = [
    ...[...troubles, ...status.obstacles].map((text): Difference => ({ kind: 'copying', text })),
    ...partitions.flatMap(each =>
      each.differences.map((text): Difference => ({ kind: 'records', text: `${each.name}: ${text}` }))
    ),
    ...shares.flatMap(each => each.differences)
  ]
  return {
    differences: differences.sort((a, b) => differenceText(a).localeCompare(differenceText(b))),
    unchecked: [...gaps, ...shares.flatMap(each => each.unchecked)],
    isComplete: gaps.length === 0,
    topics: status.topics.length,
    records: sum(partitions.map(each => each.records)),
    groups: sum(shares.map(each => each.groups)),
    lagRecords: status.lagRecords
  }
}

/** Adds to `compared`. */
async function runPass(
  remote: Remote,
  name: string,
  { topics, isQuick = false, onProgress }: VerifyOptions,
  compared: Compared,
  partitions?: readonly string[]
): Promise<Pass> {
  const cluster = mirrorCluster(remote)
  const request = { action: 'verify', name, topics, partitions, isQuick, jobId: randomUUID() } as const
  const failures: MoldauError[] = []
  const shares: Verified[] = []
  const ask = async (nodeId: BrokerId): Promise<void> => {
    try {
      let state = await askBroker(remote, nodeId, request)
      for (; !state.isDone; state = await askBroker(remote, nodeId, request))
        if (state.progress !== '') onProgress?.(`broker ${nodeId}: ${state.progress}`)
      shares.push(state.result)
    } catch (error) {
      const mayEnd = mayPass(error) || (isFailure(error, 'ERR_REQUEST_FAILED') && !(error instanceof ResponseError))
      if (!mayEnd) throw error
      failures.push(error as MoldauError)
    }
  }
  await Promise.all((await cluster.liveBrokers()).map(ask))
  const status = statusOf(withoutPromoted(await surveyMirrors(cluster, { action: 'status', name, topics })), name)
  if (status === null) throw new MoldauError('ERR_UNKNOWN_NAME', `there is no mirror '${name}'`)
  if (failures[0] && (status.mirror.settings.isPaused || status.mirror.promotedMs >= 0)) throw failures[0]
  if (topics && status.topics.length === 0)
    throw new MoldauError('ERR_REQUEST_FAILED', `${someOf(topics)}: a promoted topic is not compared with the source`)
  for (const each of shares.flatMap(share => share.partitions)) compared.set(each.name, each)
  const troubles = troublesOf(status).filter(each => each.state === 'stopped' || each.state === 'deleted')
  const troubled = new Set(troubles.flatMap(each => each.partitions))
  const left = partitionsOf(status)
    .map(each => `${each.topic}-${each.partition}`)
    .filter(each => !compared.has(each) && !troubled.has(each))
  const failure = failures[0]?.message
  const why = shares.find(each => each.failure)?.failure ?? failure ?? 'no leader here or at the source'
  const gaps = [
    ...status.failures,
    ...(left.length > 0 ? [`${someOf(left)}: ${why}`] : []),
    ...(failure ? [`groups: ${failure}`] : []),
    ...(shares.some(each => each.hasSettings)
      ? []
      : [`settings and permissions: ${failure ?? 'the brokers have changed meanwhile'}`])
  ]
  return { shares, status, troubles: troubles.map(troubleText), left, gaps }
}

export function differenceText({ kind, text }: Difference): string {
  return `${kind}: ${text}`
}
