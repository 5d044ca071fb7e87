// The route /api/mirrors. It only reads: a mirror is changed with `moldau mirror`, which can read the source's files.
import type { MirrorStatus, TopicStatus } from '../../../operations/mirror/status.ts'
import { troublesOf, troubleText } from '../../../operations/mirror/troubles.ts'
import { addressText } from '../../../operations/requests/addresses.ts'
import { MirrorList, type MirrorRow } from '../../contract/mirrors.ts'
import { type Route, route } from './route.ts'

const TOPICS_MAX = 200
const TROUBLES_MAX = 20

export const mirrorRoutes: readonly Route[] = [
  route({
    method: 'GET',
    url: '/api/mirrors',
    summary: 'Mirrors with their lag, and what blocks them',
    needs: 'Describe on the cluster',
    response: MirrorList,
    handle: async (_, cluster) => ({ mirrors: (await cluster.mirrors.get()).map(rowOf) })
  })
]

function rowOf(status: MirrorStatus): MirrorRow {
  const { mirror, state, groups, topics } = status
  const { settings, promotedMs } = mirror
  const troubles = troublesOf(status)
  return {
    name: mirror.name,
    state,
    from: settings.from.map(addressText),
    security: mirror.security,
    pattern: settings.topics,
    excluded: settings.excludedTopics,
    rate: settings.rate < 0 ? null : settings.rate,
    promotedMs: promotedMs < 0 ? null : promotedMs,
    lagRecords: status.lagRecords,
    lagMs: whole(status.lagMs),
    groups: settings.groups === '' || promotedMs >= 0 ? null : { count: groups.count, ageMs: whole(groups.ageMs) },
    topicCount: topics.length,
    topics: topics
      .toSorted((a, b) => rankOf(a) - rankOf(b) || (b.lagRecords ?? 0) - (a.lagRecords ?? 0))
      .slice(0, TOPICS_MAX)
      .map(({ name, partitions, state, lagRecords, lagMs }) => {
        return { topic: name, partitions: partitions.length, state, lagRecords, lagMs: whole(lagMs) }
      }),
    troubleCount: troubles.length,
    troubles: troubles
      .slice(0, TROUBLES_MAX)
      .map(each => ({ state: each.state, text: troubleText(each), remedy: each.remedy })),
    failures: [...status.failures],
    obstacles: [...status.obstacles],
    notes: [...status.notes]
  }
}

function rankOf({ state }: TopicStatus): number {
  return state === 'stopped' ? 0 : state === 'copying' || state === 'open' ? 2 : 1
}

function whole(ms: number | null): number | null {
  return ms === null ? null : Math.round(ms)
}
