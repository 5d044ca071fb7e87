// Asks the running brokers what they have of soft-deleted topics and know of paused ones, and gives this broker's answers.

import { unpackOutcome } from '../../../protocol/calls/outcome.ts'
import type { PartitionRange } from '../../../protocol/calls/replacement.ts'
import type { CopiesReport, SoftDeletedCopy, UndeleteAnswers } from '../../../protocol/calls/undelete.ts'
import { isFailure, MoldauError } from '../../../protocol/failure.ts'
import { describeCluster } from '../../../protocol/messages/describe-cluster.ts'
import { expiredEnd, keptMsOf } from '../../../protocol/retention-forecast.ts'
import type { BrokerId, Offset, Uuid } from '../../../protocol/types.ts'
import { isActive } from '../../../replication/controller/decision.ts'
import { PAUSED_WRITES, pausesOf } from '../../../replication/metadata/replacements.ts'
import {
  isSoftDeleted,
  softDeletedDetailsOf,
  softDeletedTopicOf
} from '../../../replication/metadata/soft-deleted-topics.ts'
import type { Catalog } from '../../../storage/catalog/catalog.ts'
import type { SoftDeletedFacts } from '../../../storage/catalog/soft-deleted-logs.ts'
import { severalAtOnce } from '../../../storage/files/limiter.ts'
import { inheritedText } from '../../config/log-settings.ts'
import { linkTo } from '../../controller/links.ts'
import { whenShown } from '../../controller/shown.ts'
import { ownPositions } from './group-positions.ts'
import type { UndeleteParts } from './parts.ts'

const READ_AT_ONCE = 16
const TIMEOUTS_MS = { sizes: 2000, copies: 10_000, positions: 10_000, facts: 1000 }

export async function ownSizes({ catalog, partitions }: UndeleteParts): Promise<UndeleteAnswers['sizes']> {
  await partitions.softDeletedLogsClosed()
  const sizes: Record<Uuid, number> = {}
  for (const { parts } of catalog.online) {
    for (const topicId of parts.softDeleted.topicIds)
      sizes[topicId] = (sizes[topicId] ?? 0) + (await parts.softDeleted.bytesOf(topicId))
  }
  return sizes
}

/** Answers only when this broker has applied the deletion, which is below `metadataEnd`. Its logs cannot change then. */
export async function ownCopies(
  o: UndeleteParts,
  topicId: Uuid,
  metadataEnd: Offset,
  acceptsLoss: boolean
): Promise<CopiesReport> {
  const brokerEpoch = o.brokerEpoch()
  await whenShown(o, metadataEnd)
  await o.partitions.softDeletedLogsClosed()
  const copies: SoftDeletedCopy[] = []
  const damaged: number[] = []
  const expiryOf = expiryIn(o, topicId)
  for (const member of o.catalog.online) {
    const { parts, directoryId } = member
    if (parts.softDeleted.withoutRoom.has(topicId))
      throw new MoldauError('ERR_NO_SPACE', 'the disk had no free space to keep it')
    await severalAtOnce(READ_AT_ONCE, parts.softDeleted.partitionsOf(topicId), async partition => {
      const facts = await parts.softDeleted.factsOf(topicId, partition)
      if (facts === null) {
        damaged.push(partition)
        // A leader would refuse these files, and the partition would stay offline.
        if (acceptsLoss && isSoftDeleted(o.metadata.image, topicId)) await quarantine(member, topicId, partition)
        return
      }
      const { lastEpoch, endOffset, transactions } = facts
      copies.push({ partition, directoryId, lastEpoch, endOffset, transactions, ...expiryOf(facts) })
    })
  }
  if (!isSoftDeleted(o.metadata.image, topicId)) throw new MoldauError('ERR_UNKNOWN_NAME', 'it is no longer retained')
  return { brokerId: o.nodeId, brokerEpoch, copies, damaged }
}

function expiryIn(o: UndeleteParts, topicId: Uuid): (facts: SoftDeletedFacts) => Pick<SoftDeletedCopy, 'expired'> {
  const { image } = o.metadata
  const softDeleted = softDeletedTopicOf(image, topicId)
  if (softDeleted === null) return () => ({})
  const own = new Map(softDeletedDetailsOf(image, topicId).settings)
  const keptMs = keptMsOf(name => own.get(name) ?? inheritedText(name, key => o.config.textOf(key)))
  const whole = [{ baseOffset: 0, maxTimestamp: softDeleted.deletedMs }]
  return ({ startOffset: from, endOffset, segments = whole }) => {
    // A tiered log may have no local segment, or newer ones than those in the store.
    const to = expiredEnd(segments.length > 0 ? segments : whole, endOffset, o.dataClock.nowMs(), keptMs)
    return to > Math.max(from, segments[0]?.baseOffset ?? 0) ? { expired: { from, to } } : {}
  }
}

async function quarantine(member: Catalog, topicId: Uuid, partition: number): Promise<void> {
  const renamed = await member.parts.softDeleted.quarantine(topicId, partition, place => member.pathFor(place, 'stray'))
  if (renamed !== null) member.parts.reports.quarantine(renamed)
}

/** Answers only when this broker has applied the pause, which is below `metadataEnd`. `holds` is empty, or JSON. */
export async function ownFacts(
  o: UndeleteParts,
  topicId: Uuid,
  metadataEnd: Offset,
  holds: Buffer
): Promise<UndeleteAnswers['facts']> {
  if (holds.length > 0) o.partitions.readHolds.set(topicId, JSON.parse(holds.toString()))
  await whenShown(o, metadataEnd)
  const topic = o.metadata.image.topicsById.get(topicId)
  const isPaused = pausesOf(o.metadata.image, PAUSED_WRITES).has(topicId)
  const stableEnds = (topic && isPaused ? topic.partitions : []).flatMap(({ leaderEpoch }, index) => {
    const { partition } = o.partitions.locate(null, topicId, index)
    if (partition?.leaderEpoch !== leaderEpoch || partition.writeRules.pauseReason === null) return []
    return partition.lastStableOffset === partition.logEndOffset ? [[index, partition.logEndOffset] as const] : []
  })
  return {
    stableEnds,
    awaitsMembers: topic !== undefined && o.coordinators().groups.awaitsMembers(topic.name),
    isDiskLow: o.catalog.online.some(each => each.diskSpace.isLow)
  }
}

export function allFacts(
  o: UndeleteParts,
  topicId: Uuid,
  holds?: readonly PartitionRange[]
): Promise<UndeleteAnswers['facts'][]> {
  const metadataEnd = o.metadata.endOffset
  const details = Buffer.from(holds ? JSON.stringify(holds) : '')
  return askAll(o, { action: 'facts', topicId, metadataEnd, details }, () => ownFacts(o, topicId, metadataEnd, details))
}

export function haveMembersRejoined(o: UndeleteParts, facts: readonly UndeleteAnswers['facts'][]): boolean {
  return areOfAllBrokers(o, facts) && !facts.some(each => each.awaitsMembers)
}

export function areOfAllBrokers({ metadata }: UndeleteParts, answers: readonly unknown[]): boolean {
  return answers.length === [...metadata.image.brokers.values()].filter(isActive).length
}

export function allPositions(o: UndeleteParts, topicId: Uuid): Promise<UndeleteAnswers['positions'][]> {
  return askAll(o, { action: 'positions', topicId }, () => ownPositions(o, topicId))
}

export function allSizes(o: UndeleteParts): Promise<UndeleteAnswers['sizes'][]> {
  return askAll(o, { action: 'sizes' }, () => ownSizes(o))
}

export function allCopies(o: UndeleteParts, topicId: Uuid, acceptsLoss: boolean): Promise<CopiesReport[]> {
  const metadataEnd = o.metadata.endOffset
  return askAll(o, { action: 'copies', topicId, metadataEnd, acceptsLoss }, () =>
    ownCopies(o, topicId, metadataEnd, acceptsLoss)
  )
}

type BrokerAction = keyof typeof TIMEOUTS_MS

interface Question<Action extends BrokerAction> {
  readonly action: Action
  readonly topicId?: Uuid
  readonly metadataEnd?: Offset
  readonly acceptsLoss?: boolean
  readonly details?: Buffer
}

/** Leaves out the brokers that do not answer. */
async function askAll<Action extends BrokerAction>(
  o: UndeleteParts,
  question: Question<Action>,
  own: () => Promise<UndeleteAnswers[Action]>
): Promise<UndeleteAnswers[Action][]> {
  const asked = [...o.metadata.image.brokers.values()].filter(isActive).map(async ({ brokerId }) => {
    try {
      return brokerId === o.nodeId ? [await own()] : await ask(o, brokerId, question)
    } catch (error) {
      if (!isFailure(error)) throw error
      return []
    }
  })
  return (await Promise.all(asked)).flat()
}

async function ask<Action extends BrokerAction>(
  o: UndeleteParts,
  brokerId: BrokerId,
  question: Question<Action>
): Promise<UndeleteAnswers[Action][]> {
  const link = linkTo(brokerId, o, 'undelete', () => TIMEOUTS_MS[question.action])
  try {
    const response = await link.send(describeCluster, 2, { undeleteRequest: [question] })
    const report = unpackOutcome(response, 'undeleteResponse', question.action)?.report
    return report === undefined ? [] : [report]
  } finally {
    link.close()
  }
}
