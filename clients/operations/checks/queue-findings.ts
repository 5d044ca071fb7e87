// Judges the state of one queue: a pause, stalls, failing keys, discarded jobs, and compaction. docs/alerts.yml has the
// same thresholds for stalls and discards.
import { groupedBy } from '../../../protocol/grouped.ts'
import { isProgressGroup } from '../internal.ts'
import { ageText, plural } from '../quantities.ts'
import type { ConfiguredQueue } from '../queue-settings.ts'
import { commandText } from '../shell-command.ts'
import type { Finding } from './finding.ts'

const DISCARD_REPORTED_MS = 3_600_000
const STALL_TOLERATED_MS = 60_000
/** Busy workers can hold all locks until one of their jobs ends. */
const LOCKS_TOLERATED_MS = 300_000
const FAILURES_TOLERATED = 2

const STALLS: Readonly<Record<string, { readonly cause: string; readonly advice: string }>> = {
  locks: {
    cause: 'its workers hold all locks',
    advice:
      'restart workers that hang; if they are only busy, raise the group setting share.partition.max.record.locks or add partitions'
  },
  'tracked-records': {
    cause: 'too many jobs are delayed, retrying or blocked',
    advice:
      'fix the jobs that fail, or raise the group setting moldau.share.partition.max.tracked.records; at most 10,000 apply while a broker runs Apache Kafka'
  },
  memory: {
    cause: 'the leader has reached its memory limit share-partitions',
    advice: 'fix the jobs that fail, give the broker a larger heap, or spread the partitions over more brokers'
  },
  unreadable: {
    cause: 'the leader cannot read the next jobs',
    advice:
      "look for a corrupt batch or a failing object store in the leader's log; delivery continues after the repair"
  },
  state: {
    cause: 'the leader cannot store the delivery state',
    advice: 'check the leaders and in-sync replicas of __share_group_state'
  }
}

/** Short stalls also occur in healthy queues, so `stalls: 'lasting'` leaves them out. */
export function queueFindings(
  group: string,
  queue: ConfiguredQueue,
  nowMs: number,
  stalls: 'all' | 'lasting'
): Finding[] {
  if (isProgressGroup({ group, type: 'share' })) return []
  return [
    ...paused(group, queue),
    ...stalled(group, queue, stalls === 'all'),
    ...failingKeys(group, queue),
    ...discards(group, queue, nowMs),
    ...queue.compactedTopics.map(
      (topic): Finding => ({
        level: 'warning',
        text: `group ${group} takes jobs from the compacted topic ${topic}, which can lose all but the last job of a key`,
        advice: 'set cleanup.policy=delete on the topic, unless only the last job of each key matters'
      })
    )
  ]
}

function paused(group: string, { isPaused, partitions }: ConfiguredQueue): Finding[] {
  if (!isPaused) return []
  const forMs = Math.max(0, ...partitions.map(({ stall }) => (stall?.reason === 'paused' ? stall.forMs : 0)))
  const held = partitions.reduce((sum, each) => sum + each.waiting + each.blocked, 0)
  const state = forMs < 1000 ? 'is paused' : `has been paused for at least ${ageText(forMs)}`
  const advice = `'${commandText(['group', 'resume'], [group])}' continues delivery; retention continues during a pause`
  return [{ level: 'warning', text: `group ${group} ${state}, with ${plural(held, 'job')} held back`, advice }]
}

function isLasting({ reason, forMs }: { reason: string; forMs: number }): boolean {
  return forMs > (reason === 'locks' ? LOCKS_TOLERATED_MS : STALL_TOLERATED_MS)
}

/** One finding for each reason, about the partition with the longest stall. */
function stalled(group: string, { partitions }: ConfiguredQueue, includesShort: boolean): Finding[] {
  const stalls = partitions
    .flatMap(({ topic, partition, stall }) => (stall === null ? [] : { topic, partition, ...stall }))
    .filter(each => each.reason !== 'paused' && (includesShort || isLasting(each)))
    .sort((a, b) => b.forMs - a.forMs)
  return [...groupedBy(stalls, each => each.reason)].map(([reason, [longest, ...others]]) => {
    const { cause, advice } = STALLS[reason] ?? { cause: reason, advice: "read the leader's log" }
    const { topic, partition, forMs, offset } = longest
    const start = offset === null ? '' : `, beginning at offset ${offset}`
    const more = others.length === 0 ? '' : ` (also in ${plural(others.length, 'other partition')})`
    return {
      level: reason !== 'locks' && isLasting(longest) ? 'problem' : 'warning',
      text: `group ${group} has been stalled in ${topic}:${partition} for ${ageText(forMs)}: ${cause}${start}${more}`,
      advice
    }
  })
}

function failingKeys(group: string, { blockedKeys }: ConfiguredQueue): Finding[] {
  const [first, ...others] = blockedKeys
    .map(each => ({ ...each, failures: each.deliveries - (each.state === 'in work' ? 1 : 0) }))
    .filter(each => each.failures > FAILURES_TOLERATED)
  if (first === undefined) return []
  const { topic, partition, offset, key, backlog, failures } = first
  const job = `the job at offset ${offset} of ${topic}:${partition} has failed ${failures} times in group ${group}`
  const more = others.length === 0 ? '' : `; failing jobs block at least ${plural(others.length, 'other key')}`
  return [
    {
      level: 'warning',
      text: `${job}, and blocks ${plural(backlog, 'job')} of ${key === null ? 'its key' : `key ${key}`}${more}`,
      advice:
        "fix the cause of the job's error; the key continues when this job succeeds, is rejected or has used its last attempt"
    }
  ]
}

function discards(group: string, { partitions }: ConfiguredQueue, nowMs: number): Finding[] {
  const all = partitions
    .flatMap(({ topic, partition, discarded }) => (discarded === null ? [] : { topic, partition, ...discarded }))
    .sort((a, b) => b.timeMs - a.timeMs)
  const [latest] = all
  if (latest === undefined || nowMs - latest.timeMs >= DISCARD_REPORTED_MS) return []
  const count = all.reduce((sum, each) => sum + each.count, 0)
  const last = `${ageText(Math.max(0, nowMs - latest.timeMs))} ago at offset ${latest.offset} of ${latest.topic}:${latest.partition}`
  return [
    {
      level: 'warning',
      text: `group ${group} has discarded ${plural(count, 'failed or deleted job')} without a dead letter, most recently ${last}`,
      advice: `'${commandText(['group', 'configure'], [group], ['--dead-letters'])}' keeps jobs that fail or outlast retention; failed jobs stay in their topic until retention deletes them; this warning ends an hour after the last discard`
    }
  ]
}
