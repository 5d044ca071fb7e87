// Reads, sets and deletes the offsets of a group.
//
// Consumers take any negative offset for a missing one. A reset therefore commits the actual start or end offset.
// kafkajs documents that fetchOffsets() then reports -2 or -1, so the commit's metadata marks it as a reset.
import type { SeekEntry } from 'kafkajs'
import { INITIAL_COMMIT } from '../../../protocol/constants.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { byTopic } from '../../cluster/by-topic.ts'
import type { Requests } from '../../cluster/requests.ts'
import {
  removeOffsets,
  type StoredOffset,
  storedOffsets,
  storeOffsets
} from '../../operations/requests/group-offsets.ts'
import { END, keyOf, offsetsAt, START } from '../../operations/requests/topics.ts'
import { errorOf, type Failure, means } from '../errors.ts'
import { kafkajs } from '../hooks/stock.ts'
import { int64Of, invalid, type OptionsOf } from './arguments.ts'
import { describeGroups } from './groups.ts'
import { partitionsOf } from './metadata.ts'

const RESETS = [
  { offset: BigInt(START), metadata: 'moldau:reset-to-earliest' },
  { offset: BigInt(END), metadata: 'moldau:reset-to-latest' }
]
const WITHOUT_MEMBERS = ['Empty', 'Dead']

const resetTo = ({ offset }: Pick<StoredOffset, 'offset'>) => RESETS.find(each => each.offset === offset)
const resetMarkedIn = ({ metadata }: StoredOffset) => RESETS.find(each => each.metadata === metadata)

export async function fetchOffsets(requests: Requests, { groupId, topics, resolveOffsets }: OptionsOf<'fetchOffsets'>) {
  const partitions = topics?.length ? await partitionsOf(requests, topics) : undefined
  const stored = await storedOffsets(requests, groupId, partitions)
  const offsets = resolveOffsets ? await resolveAndStore(requests, groupId, stored) : stored
  return byTopic(offsets).map(each => ({ topic: each.topic, partitions: each.partitions.map(reported) }))
}

function reported(stored: StoredOffset) {
  const { partition, offset, metadata } = stored
  const reset = resetMarkedIn(stored)
  if (reset !== undefined) return { partition, offset: String(reset.offset), metadata: null }
  return { partition, offset: String(offset), metadata: metadata && metadata !== INITIAL_COMMIT ? metadata : null }
}

/** The offsets of a running group are only reported. */
async function resolveAndStore(requests: Requests, groupId: string, stored: StoredOffset[]): Promise<StoredOffset[]> {
  const open = stored.filter(each => resetTo(each) || resetMarkedIn(each))
  if (open.length === 0) return stored
  const changed = (await resolve(requests, open)).map(each => ({ ...each, metadata: null }))
  await storeUnlessRunning(requests, groupId, changed)
  return withChanges(stored, changed)
}

/** Replaces -2 and -1 with the current start and end offsets. */
async function resolve(requests: Requests, offsets: StoredOffset[]): Promise<StoredOffset[]> {
  const queries = offsets.filter(resetTo).map(each => ({ ...each, timestamp: Number(each.offset) }))
  const found = new Map((await offsetsAt(requests, queries, 'read_committed')).map(each => [keyOf(each), each.offset]))
  return offsets.map(each => ({ ...each, offset: BigInt(found.get(keyOf(each)) ?? each.offset) }))
}

/** The last entry for a partition counts. */
function withChanges(offsets: StoredOffset[], changes: StoredOffset[]): StoredOffset[] {
  return [...new Map([...offsets, ...changes].map(each => [keyOf(each), each])).values()]
}

export async function resetOffsets(
  requests: Requests,
  { groupId, topic, earliest }: OptionsOf<'resetOffsets'>
): Promise<void> {
  const reset = resetTo({ offset: BigInt(earliest ? START : END) })!
  const partitions = await partitionsOf(requests, [topic])
  await move(
    requests,
    groupId,
    partitions.map(each => ({ ...each, ...reset }))
  )
}

/** Like kafkajs, ignores partitions that the topic does not have. */
export async function setOffsets(
  requests: Requests,
  { groupId, topic, partitions }: OptionsOf<'setOffsets'>
): Promise<void> {
  const targets = withChanges(
    [],
    Array.from(partitions, each => targetOf(topic, each))
  )
  const known = new Set((await partitionsOf(requests, [topic])).map(keyOf))
  await move(
    requests,
    groupId,
    targets.filter(each => known.has(keyOf(each)))
  )
}

function targetOf(topic: string, entry: SeekEntry): StoredOffset {
  const partition = Number(entry.partition)
  const offset = int64Of('offset', entry.offset)
  if (Number.isNaN(partition)) throw invalid('partition', entry.partition, 'a number')
  if (offset < START) throw invalid('offset', entry.offset, 'an offset, -1 for the latest or -2 for the earliest')
  // In an entry from fetchOffsets(), -1 may mean that nothing is committed. A copy of such a group must skip no records.
  const isMissing = Number(offset) === END && 'metadata' in entry
  return { topic, partition, offset, metadata: isMissing ? null : (resetTo({ offset })?.metadata ?? null) }
}

async function move(requests: Requests, groupId: string, targets: StoredOffset[]): Promise<void> {
  const offsets = withChanges(targets, await resolve(requests, targets.filter(resetMarkedIn)))
  const state = await storeUnlessRunning(requests, groupId, offsets)
  if (state === undefined) return
  // Applications recognise this error by the text that kafkajs gives it.
  throw new kafkajs.KafkaJSNonRetriableError(
    `The consumer group must have no running instances, current state: ${state}`
  )
}

/** Returns the state of a running group. The coordinator refuses the commit if a member joins after the check. */
async function storeUnlessRunning(
  requests: Requests,
  groupId: string,
  offsets: StoredOffset[]
): Promise<string | undefined> {
  for (let isRepeated = false; ; isRepeated = true) {
    const { state } = (await describeGroups(requests, [groupId])).groups[0]!
    if (!WITHOUT_MEMBERS.includes(state)) return state
    try {
      // The coordinator may not have heard of a new topic yet.
      await requests.persist(() => storeOffsets(requests, groupId, offsets))
      return undefined
    } catch (error) {
      if (!means(error as Failure, 'rejoin')) throw error
      // A streams group is described as Dead, even with members.
      if (isRepeated) return 'Unknown'
    }
  }
}

export async function deleteOffsets(
  requests: Requests,
  { groupId, topic, partitions }: OptionsOf<'deleteOffsets'>
): Promise<void> {
  const isPartition = (value: number): boolean => Number.isInteger(value) && value >= 0 && value < 2 ** 31
  if (partitions !== undefined && !(Array.isArray(partitions) && partitions.every(isPartition)))
    throw invalid('partitions', partitions, 'an array of partition numbers')
  const chosen = partitions?.map(partition => ({ topic, partition })) ?? (await partitionsOf(requests, [topic]))
  const failed = (await removeOffsets(requests, groupId, chosen)).find(each => each.errorCode !== ErrorCode.NONE)
  if (failed !== undefined) throw errorOf(failed.errorCode)
}
