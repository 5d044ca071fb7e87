// Decides when a group needs a new target assignment, and computes and stores the assignment. For a small group, this
// is done while the heartbeat is handled. For a large group, a background job continues the work in slices, and members
// keep their old target meanwhile.
import { type Context, Refusal } from './context.ts'
import type { AssignedGroup } from './group.ts'
import type { Table } from './table.ts'

/**
 * A computation that can be paused. Each yield reports the units of work done since the previous yield; one unit is one
 * partition examined. Slices are limited by work units and not by time, so that simulator runs are deterministic.
 */
export type Work<T> = Generator<number, T>

export const ASSIGNING = 'assigning'
const WORK_PER_SLICE = 20_000
/** The cost, in work units, of comparing one member's target, and the cost of writing one target. */
const WORK_TO_COMPARE = 30
const WORK_TO_WRITE = 130
/**
 * Writing a record costs one work unit per this many characters of the record's JSON. The JSON is about as long as the
 * encoded record. This cost keeps the batch of one slice far below max.message.bytes.
 */
const CHARACTERS_PER_WORK = 10

/** Asks for a new assignment if a subscribed topic was created or deleted, or has got more partitions. */
export function followTopics(group: AssignedGroup, { topics }: Context): void {
  if (group.topicsVersion === topics.version) return
  group.topicsVersion = topics.version
  // The hashes are summed, so that the order of the topics does not matter. Racks are not hashed, because no assignor
  // uses them.
  let sum = 0
  for (const name of group.subscribedTopics()) {
    const topic = topics.byName.get(name)
    if (topic) sum += hashOf(`${topic.partitions.length} ${topic.topicId}`)
  }
  const head = group.head.get('')
  const metadataHash = BigInt(sum)
  if (head && group.reasons.length > 0) group.head.set('', { ...head, metadataHash })
  else if (head?.metadataHash !== metadataHash) {
    group.bump(
      head ? 'a subscribed topic was created or deleted, or got more partitions' : 'the group was created',
      metadataHash
    )
  }
}

/** FNV-1a. */
function hashOf(text: string): number {
  let hash = 0x811c9dc5
  for (let i = 0; i < text.length; i++) hash = Math.imul(hash ^ text.charCodeAt(i), 0x01000193)
  return hash >>> 0
}

/** How long the next assignment has to wait. All changes during that time are handled by one assignment. */
export function untilAssignmentMs(group: AssignedGroup, { now, config }: Context): number {
  const ageMs = now.wallMs - (group.targetHead.get('')?.assignmentTimestamp ?? 0)
  // The age is negative if the clock of the previous coordinator was ahead.
  const restMs = ageMs < 0 ? 0 : config.get(`${group.type}.assignment.interval.ms`) - ageMs
  return Math.ceil(Math.max(0, restMs, group.assignFromMs - now.monotonicMs))
}

/**
 * `assign` must copy what it needs from the group before it returns, because the group changes between slices. `assign`
 * must also cope with previous targets that overlap, because a coordinator may have stored only a part of the last
 * assignment.
 */
export function assignIfDue<T>(
  group: AssignedGroup & { readonly targets: Table<T> },
  context: Context,
  assign: () => Work<ReadonlyMap<string, T>>
): void {
  const { epoch } = group
  if (epoch <= group.assignmentEpoch || group.runningJobs.has(ASSIGNING) || untilAssignmentMs(group, context) > 0)
    return
  const work = store(group, assign())
  /** Returns true when nothing is left to do. */
  const slice = ({ now }: Context): boolean => {
    // This assignment is obsolete if the assignment epoch has advanced meanwhile: the last member has left, or an
    // administrator has set the offsets (a seek).
    if (group.assignmentEpoch >= epoch) return true
    for (let done = 0; done < WORK_PER_SLICE;) {
      const step = work.next()
      if (step.done) return group.targetHead.set('', { assignmentEpoch: epoch, assignmentTimestamp: now.wallMs })
      done += step.value
    }
    return false
  }
  if (slice(context)) return
  context.jobs.push({
    name: ASSIGNING,
    async work(job) {
      for (let isDone = false; !isDone;) {
        await job.pause()
        const result = job.run(later => {
          isDone = slice(later)
        })
        if (result instanceof Refusal) return
      }
    }
  })
}

function* store(group: AssignedGroup, assignment: Work<ReadonlyMap<string, unknown>>): Work<void> {
  for (const [memberId, target] of yield* assignment) {
    const isWritten = group.members.get(memberId) && group.targets.set(memberId, target)
    yield isWritten
      ? WORK_TO_WRITE + JSON.stringify([group.groupId, memberId, target]).length / CHARACTERS_PER_WORK
      : WORK_TO_COMPARE
  }
}
