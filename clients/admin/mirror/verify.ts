// Has all brokers compare their shares of a mirror with its source, and adds up what they have found.
import { randomUUID } from 'node:crypto'
import { type Difference, someOf, type Verified } from '../../../broker/mirror/reports.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import type { Requests } from '../../remote/remote.ts'
import { askBroker, mirrorCluster, surveyMirrors } from './requests.ts'
import { partitionsOf, statusOf, withoutPromoted } from './status.ts'
import { troublesOf, troubleText } from './troubles.ts'

export interface VerifyOptions {
  /** Default: all that are not promoted. */
  readonly topics?: readonly string[] | undefined
  /** Reads no records. */
  readonly isQuick?: boolean
  readonly onProgress?: ((text: string) => void) | undefined
}

export interface Verification extends Pick<Verified, 'differences' | 'unchecked' | 'records' | 'groups'> {
  /** False if a partition, the groups or the settings could not be reached. */
  readonly isComplete: boolean
  readonly topics: number
  /** The offsets that are not copied yet. */
  readonly lagRecords: number | null
}

export async function verifyMirror(
  remote: Pick<Requests, 'to' | 'metadata'>,
  name: string,
  options: VerifyOptions = {}
): Promise<Verification> {
  const { topics, isQuick = false, onProgress } = options
  const cluster = mirrorCluster(remote)
  const request = { action: 'verify', name, topics, isQuick, jobId: randomUUID() } as const
  const asked = (await cluster.liveBrokers()).map(async nodeId => {
    for (;;) {
      const state = await askBroker(remote, nodeId, request)
      if (state.isDone) return state.result
      if (state.progress !== '') onProgress?.(`broker ${nodeId}: ${state.progress}`)
    }
  })
  const shares = await Promise.all(asked)
  const status = statusOf(withoutPromoted(await surveyMirrors(cluster, { action: 'status', name, topics })), name)
  if (status === null) throw new MoldauError('ERR_UNKNOWN_NAME', `there is no mirror '${name}'`)
  const troubles = troublesOf(status).filter(each => each.state === 'stopped' || each.state === 'deleted')
  const covered = new Set([...shares, ...troubles].flatMap(each => each.partitions))
  const left = partitionsOf(status)
    .map(each => `${each.topic}-${each.partition}`)
    .filter(each => !covered.has(each))
  const gaps = [
    ...status.failures,
    ...(left.length > 0 ? [`${someOf(left)}: no leader here or at the source`] : []),
    ...(shares.some(each => each.hasSettings) ? [] : ['settings and rights: the brokers have changed meanwhile'])
  ]
  const known = [...troubles.map(troubleText), ...status.obstacles].map(
    (text): Difference => ({ kind: 'copying', text })
  )
  return {
    differences: [...known, ...shares.flatMap(each => each.differences)].sort((a, b) =>
      differenceText(a).localeCompare(differenceText(b))
    ),
    unchecked: [...gaps, ...shares.flatMap(each => each.unchecked)],
    isComplete: gaps.length === 0,
    topics: status.topics.length,
    records: shares.reduce((sum, each) => sum + each.records, 0),
    groups: shares.reduce((sum, each) => sum + each.groups, 0),
    lagRecords: status.lagRecords
  }
}

export function differenceText({ kind, text }: Difference): string {
  return `${kind}: ${text}`
}
