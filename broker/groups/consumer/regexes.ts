// Subscriptions by regular expression. A job finds the matching topics, and all members with the same expression share
// the result. Until the job has ended, the expression matches no topic.
import { type Context, Refusal } from '../assigned/context.ts'
import { isSame } from '../assigned/table.ts'
import { followTopics } from '../assigned/target.ts'
import type { ConsumerState } from './state.ts'

/**
 * Returns the matching topics that the sender of the heartbeat may describe. `version` is the metadata offset at which
 * they were matched.
 */
export type Resolver = (regex: string) => Promise<{ readonly topics: string[]; readonly version: number }>

/**
 * After topics or ACLs have changed, an expression is resolved again. The minimum delay between two resolutions grows
 * with the number of topics, up to Kafka's 10 seconds.
 */
const PAUSE_PER_TOPIC_MS = 10
const PAUSE_MAX_MS = 10_000

/** Returns true while the member's expression is being resolved. */
export function resolveIfDue(group: ConsumerState, context: Context, memberId: string, resolve: Resolver): boolean {
  const regex = group.subscriptions.of(memberId)?.regex
  if (!regex) return false
  if (!isDue(group, context, regex)) return false
  // Run only one job at a time, to limit the work that a single group can cause.
  const name = 'resolving'
  if (group.runningJobs.has(name)) return true
  const { namesVersion } = context.topics
  context.jobs.push({
    name,
    async work(job) {
      const { topics, version } = await resolve(regex)
      const result = job.run(later => {
        if (!usedRegexes(group).has(regex)) return
        const before = group.regexes.get(regex)?.topics
        if (!isSame(before, topics)) {
          group.regexes.set(regex, { topics, version, timestamp: later.now.wallMs })
          if (before || topics.length > 0) group.bump(`the number of topics that match ${regex} is ${topics.length}`)
          followTopics(group, later)
        }
        group.resolutions.set(regex, { atMs: later.now.monotonicMs, namesVersion })
      })
      // The result could not be stored. Record the attempt, so that the resolution is retried only after the minimum
      // delay.
      if (result instanceof Refusal) group.resolutions.set(regex, { atMs: context.now.monotonicMs, namesVersion: -1 })
    }
  })
  return true
}

function isDue(group: ConsumerState, { now, topics, broker }: Context, regex: string): boolean {
  const last = group.resolutions.get(regex)
  if (!last) return true
  const ageMs = now.monotonicMs - last.atMs
  if (last.namesVersion === topics.namesVersion) return ageMs >= broker.get('group.consumer.regex.refresh.interval.ms')
  return ageMs >= Math.min(PAUSE_MAX_MS, topics.byName.size * PAUSE_PER_TOPIC_MS)
}

export function dropUnusedRegexes(group: ConsumerState): void {
  if (group.regexes.all.size === 0) return
  const used = usedRegexes(group)
  for (const regex of group.regexes.all.keys()) if (!used.has(regex)) group.regexes.delete(regex)
}

function usedRegexes(group: ConsumerState): ReadonlySet<string> {
  return new Set(Array.from(group.subscriptions.all, ({ regex }) => regex))
}
