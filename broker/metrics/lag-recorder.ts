// Measures the lag of this broker's groups once a minute, so that the console has their last hour. A broker without
// groups measures nothing.
import { isFailure } from '../../protocol/failure.ts'
import type { Services } from '../handlers/base/services.ts'
import type { Timer } from '../runtime/clock.ts'
import type { TopicLag } from '../runtime/lag-history.ts'
import type { GroupMetrics, GroupSources } from './groups.ts'
import { monitoredGroups } from './monitored-groups.ts'

const PAUSE_MS = 60_000
/** Beyond one of these limits, the measurements would take noticeable time or memory, so none is recorded. */
const GROUPS_MAX = 500
const OFFSETS_MAX = 10_000
const GROUP_TOPICS_MAX = 2000

type Sources = GroupSources & Pick<Services, 'measures' | 'logger'>
type Offsets = Awaited<ReturnType<GroupMetrics['read']>>[number]['offsets']

/** Records until the result is cancelled. */
export function recordLags(sources: Sources): Timer {
  const { clock, logger } = sources
  let isCancelled = false
  const next = (): Timer =>
    clock.after(PAUSE_MS, async () => {
      await recordOnce(sources).catch(error => {
        if (!isFailure(error) && !isCancelled) logger.warn({ err: error }, 'lag-recording-failed')
      })
      if (!isCancelled) timer = next()
    })
  let timer = next()
  return {
    cancel() {
      isCancelled = true
      timer.cancel()
    }
  }
}

export async function recordOnce(sources: Sources): Promise<void> {
  const listed = await monitoredGroups(sources)
  const offsetCount = (): number => listed.reduce((sum, each) => sum + sources.groups.offsetCountOf(each.groupId), 0)
  const isMeasured = listed.length > 0 && listed.length <= GROUPS_MAX && offsetCount() <= OFFSETS_MAX
  const groups = isMeasured ? await new (await import('./groups.ts')).GroupMetrics().read(sources) : []
  const measured = new Map(groups.map(({ id, offsets }) => [id, byTopic(offsets)]))
  if ([...measured.values()].flat().length > GROUP_TOPICS_MAX) measured.clear()
  sources.measures.lagHistory.add(measured, sources.clock.monotonicMs())
}

/** Returns nothing if the lag of a partition is unknown, because the sum would be too low. */
function byTopic(offsets: Offsets): TopicLag[] {
  const topics = new Map<string, TopicLag>()
  for (const { topic: name, lag, lagSeconds } of offsets) {
    if (lag === null) return []
    const known = topics.get(name) ?? { lag: 0, behindMs: 0 }
    const isUnknown = lagSeconds === null || known.behindMs < 0
    const behindMs = isUnknown ? -1 : Math.max(known.behindMs, Math.round(lagSeconds * 1000))
    topics.set(name, { name, lag: known.lag + lag, behindMs })
  }
  return [...topics.values()]
}
