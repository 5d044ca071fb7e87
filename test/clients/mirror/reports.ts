// Reports of brokers about a mirror `old`, as they are when everything has arrived.

import type { Survey } from '../../../clients/operations/mirror/status.ts'
import type { GroupRound, MirrorReport, PartitionReport, Round } from '../../../protocol/calls/mirror.ts'
import { DEFAULT_MIRROR_SETTINGS, type Mirror, type StopReason } from '../../../protocol/calls/mirror-description.ts'

export const MIRROR: Mirror = {
  name: 'old',
  id: 'id-1',
  settings: { ...DEFAULT_MIRROR_SETTINGS, from: [{ host: 'source', port: 9092 }], topics: '*' },
  sourceClusterId: 'source-id',
  security: 'PLAINTEXT',
  createdMs: 1000,
  promotedMs: -1
}
export const PAUSED: Mirror = { ...MIRROR, settings: { ...MIRROR.settings, isPaused: true } }
export const ROUND: Round = { ageMs: 0, failure: null, obstacles: [], notes: [] }
export const GROUP_ROUND: GroupRound = { ...ROUND, groups: 1, behind: 0, active: [], digest: 'a' }

export interface Changes extends Partial<MirrorReport> {
  readonly partition?: Partial<PartitionReport>
}

/** The topic `orders` has two partitions. Broker 1 leads the first and follows the topics, broker 2 leads the second. */
export function reportOf(nodeId: number, { partition, ...changes }: Changes = {}): MirrorReport {
  const place = { topic: 'orders', partition: nodeId - 1, endOffset: 10, sourceEndOffset: 10 }
  const times = { heardAgoMs: 0, lagMs: 0, openTransactions: 0 }
  return {
    mirror: MIRROR,
    promoted: [],
    topics: [{ name: 'orders', partitionCount: 2 }],
    partitions: [{ ...place, ...times, state: 'copying', reason: null, stop: null, ...partition }],
    topicRound: nodeId === 1 ? ROUND : null,
    groupRound: GROUP_ROUND,
    copiedBytes: 100,
    ...changes
  }
}

export function surveyOf(first: Changes = {}, second: Changes = {}): Survey {
  const answers = [first, second].map((changes, at) => ({ nodeId: at + 1, mirrors: [reportOf(at + 1, changes)] }))
  return { answers, silent: [] }
}

export function stopped(reason: StopReason, isAccepted = false): Changes {
  return { partition: { state: 'stopped', stop: { reason, message: `it was ${reason}`, offset: 10, isAccepted } } }
}
