// Asks the share coordinator to create and delete the states of a group's partitions. Before each call, the group
// coordinator commits a record that lists the affected partitions. So after a failure, the group still lists every
// state that may exist, and assigns no partition that lacks a state.
import { isStagedName, stagedName } from '../../../protocol/calls/replacement.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { Offset, Uuid } from '../../../protocol/types.ts'
import type { StateResult } from '../../coordination/share-persister.ts'
import { type Context, type Job, Refusal, type Topic } from '../assigned/context.ts'
import type { ListedTopic, ShareGroupState } from './state.ts'

export interface TopicStart {
  readonly topic: Topic
  /** Partition -> start offset. */
  readonly offsets: ReadonlyMap<number, Offset>
}

/** Topic id -> the error, for each topic whose initialization or deletion has failed. */
export type Failures = Map<Uuid, StateResult>

const INITIALIZING = 'initializing'
/** With this start offset, the partition leader applies share.auto.offset.reset. */
export const BY_RESET_POLICY = -1
/**
 * The maximum number of concurrent calls to the share coordinator. It limits the work in one turn of the event loop.
 */
const CALLS_AT_ONCE = 256

/** Starts to initialize the subscribed partitions that have no state. Returns true while any subscribed partition has
 *  no state. */
export function initializeIfDue(group: ShareGroupState, context: Context): boolean {
  const { topics, jobs } = context
  if (group.initializedVersion === topics.version) return false
  if (group.runningJobs.has(INITIALIZING)) return true
  if (missingStarts(group, context).length === 0) {
    group.initializedVersion = topics.version
    return false
  }
  const work = async (job: Job): Promise<void> => {
    // Look for missing states again: an AlterShareGroupOffsets request that was queued before this job may have
    // initialized the partitions meanwhile.
    const starts = await job.run(later => missingStarts(group, later))
    if (!(starts instanceof Refusal)) await initialize(group, job, starts, 'subscription')
  }
  jobs.push({ name: INITIALIZING, work: job => group.inTurn(() => work(job)) })
  return true
}

/**
 * Returns the start offsets for the subscribed partitions that have no state. A partition that was added to an already
 * initialized topic starts at offset 0, so that the group misses none of its records.
 */
function missingStarts(group: ShareGroupState, { topics }: Context): TopicStart[] {
  return [...group.subscribedTopics()].flatMap(name => {
    const topic = topics.byName.get(name)
    const known = (topic && group.initialized.get(topic.topicId)) ?? []
    if (!topic || known.length >= topic.partitions.length) return []
    const start = known.length > 0 || isRecreated(group, topic, topics) ? 0 : BY_RESET_POLICY
    const offsets = new Map(partitionsOf(topic).map(each => [each, start]))
    for (const partition of known) offsets.delete(partition)
    return [{ topic, offsets }]
  })
}

/** Whether a new topic has the name of a deleted one that the group has read. All its records are then newer than
 *  the subscription, and a replacement would take skipped ones for acknowledged. */
function isRecreated(group: ShareGroupState, { name, topicId }: Topic, topics: Context['topics']): boolean {
  if (topics.hasTakenOverName(topicId)) return false
  // The list has the name that a topic had at its initialization.
  const names = [name, stagedName(name)]
  return group.lists.initializedTopics.some(each => names.includes(each.topicName) && !topics.byId.has(each.topicId))
}

/**
 * Initializes the states of these partitions. With the cause 'reset', the group must be empty. With the cause
 * 'subscription', a partition keeps the start offset that an interrupted earlier attempt has stored.
 */
export async function initialize(
  group: ShareGroupState,
  job: Job,
  starts: readonly TopicStart[],
  cause: 'subscription' | 'reset',
  isRewind = false
): Promise<Failures | Refusal> {
  const { persister } = job
  const deleting = new Set(group.lists.deletingTopics.map(({ topicId }) => topicId))
  const failures = await finishDeletion(
    group,
    job,
    starts.map(({ topic }) => topic).filter(({ topicId }) => deleting.has(topicId))
  )
  if (failures instanceof Refusal) return failures
  const remaining = (): ListedTopic[] => starts.map(listed).filter(({ topicId }) => !failures.has(topicId))
  const keys = starts.flatMap(({ topic: { topicId }, offsets }) =>
    Array.from(offsets, ([partition, startOffset]) => ({ groupId: group.groupId, topicId, partition, startOffset }))
  )
  let storedEpoch = 0
  const startedTopics = new Set<Uuid>()
  await callForEach(job, keys, failures, async key => {
    const stored = await persister.summary(key)
    storedEpoch = Math.max(storedEpoch, stored.stateEpoch)
    if (cause === 'subscription' && stored.stateEpoch > 0) key.startOffset = stored.startOffset
    if (stored.startOffset >= 0) startedTopics.add(key.topicId)
    return stored
  })
  // An interrupted reset may have set offsets for only some partitions of a topic. The topic's other partitions start
  // at offset 0, because share.auto.offset.reset could skip records that the reset was meant to include.
  for (const key of keys) {
    if (cause === 'subscription' && key.startOffset < 0 && startedTopics.has(key.topicId)) key.startOffset = 0
  }
  if (remaining().length === 0) return failures
  const stateEpoch = await job.run(() => {
    if (cause === 'reset')
      requireResettable(
        group,
        starts.map(each => each.topic.name)
      )
    // The share coordinator ignores an initialization unless its epoch is higher than the epoch of every earlier
    // initialization.
    if (cause === 'reset') raiseEpoch(group, 'its offsets were set', storedEpoch)
    else if (group.epoch <= storedEpoch) raiseEpoch(group, 'an initialization is repeated', storedEpoch)
    group.listAs('initializingTopics', remaining())
    return group.epoch
  })
  if (stateEpoch instanceof Refusal) return stateEpoch
  await callForEach(job, keys, failures, ({ startOffset, ...key }) =>
    persister.initialize(key, { stateEpoch, startOffset, isRewind })
  )
  return job.run(({ topics }) => {
    const done = remaining().filter(({ topicId }) => topics.byId.has(topicId))
    group.listAs('initializedTopics', done)
    group.unlistGone(topics)
    if (done.length > 0 && group.size > 0) raiseEpoch(group, 'partitions were initialized')
    return failures
  })
}

/**
 * Raises the group epoch, to a value that is also above `floor`. The next assignment does not wait for the assignment
 * interval.
 */
function raiseEpoch(group: ShareGroupState, reason: string, floor = 0): void {
  if (group.epoch < floor) group.head.set('', { metadataHash: 0n, ...group.head.get(''), epoch: floor })
  group.bump(reason)
  const assignmentEpoch = group.size === 0 ? group.epoch : group.assignmentEpoch
  group.targetHead.set('', { assignmentEpoch, assignmentTimestamp: 0 })
}

/** Deletes an empty group's share partition states for these topics. */
export async function deleteStates(
  group: ShareGroupState,
  job: Job,
  topicIds: Iterable<Uuid>
): Promise<Failures | Refusal> {
  const topics = await job.run(context => {
    requireEmpty(group)
    // Skip deleted topics: the share coordinator deletes their states by itself.
    const existing = [...topicIds].flatMap(topicId => context.topics.byId.get(topicId) ?? [])
    group.listAsDeleting(existing.map(({ topicId, name }) => ({ topicId, topicName: name })))
    return existing
  })
  return topics instanceof Refusal ? topics : finishDeletion(group, job, topics)
}

async function finishDeletion(group: ShareGroupState, job: Job, topics: readonly Topic[]): Promise<Failures | Refusal> {
  const { groupId } = group
  const failures: Failures = new Map()
  const keys = topics.flatMap(topic =>
    partitionsOf(topic).map(partition => ({ groupId, topicId: topic.topicId, partition }))
  )
  await callForEach(job, keys, failures, key => job.persister.delete(key))
  return job.run(context => {
    for (const topicId of failures.keys()) if (!context.topics.byId.has(topicId)) failures.delete(topicId)
    group.unlist(topics.map(({ topicId }) => topicId).filter(topicId => !failures.has(topicId)))
    return failures
  })
}

/** Runs `call` for each key, and adds errors to `failures`. Skips the keys of topics that are already in `failures`. */
async function callForEach<K extends { readonly topicId: Uuid }>(
  job: Job,
  keys: readonly K[],
  failures: Failures,
  call: (key: K) => Promise<StateResult>
): Promise<void> {
  for (let at = 0; at < keys.length; at += CALLS_AT_ONCE) {
    if (at > 0) await job.pause()
    const calls = keys.slice(at, at + CALLS_AT_ONCE).map(async key => {
      const { errorCode, errorMessage } = failures.get(key.topicId) ?? (await call(key))
      if (errorCode !== ErrorCode.NONE) failures.set(key.topicId, { errorCode, errorMessage })
    })
    await Promise.all(calls)
  }
}

/** Members do not subscribe to staged topics. */
export function requireResettable(group: ShareGroupState, topics: readonly string[]): void {
  if (topics.length === 0 || !topics.every(isStagedName)) requireEmpty(group)
}

export function requireEmpty({ size, groupId }: ShareGroupState): void {
  if (size > 0) throw new Refusal(ErrorCode.NON_EMPTY_GROUP, `group ${groupId} is not empty; stop its members first`)
}

function partitionsOf({ partitions: { length } }: Topic): number[] {
  return Array.from({ length }, (_, partition) => partition)
}

function listed({ topic, offsets }: TopicStart): ListedTopic {
  return { topicId: topic.topicId, topicName: topic.name, partitions: [...offsets.keys()] }
}
