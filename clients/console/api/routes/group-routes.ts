// The routes under /api/groups: list the groups; describe, configure or delete a group; reset a group's offsets; send
// dead letters back to their original topic.

import { type Static, Type } from 'typebox'
import { ignoreFailure, MoldauError } from '../../../../protocol/failure.ts'
import type { TopicPartition } from '../../../../protocol/types.ts'
import { configureGroup, deleteGroup } from '../../../operations/group-changes.ts'
import { groupReport } from '../../../operations/group-report.ts'
import { executeSeek, parseShift, previewSeek, reportedMove, type SeekPlan } from '../../../operations/group-seek.ts'
import { kindsOf } from '../../../operations/group-troubles/wording.ts'
import { isProgressGroup, refuseInternalGroup } from '../../../operations/internal.ts'
import { parseTopicChoice } from '../../../operations/partitions/choice.ts'
import { isOnSchedule } from '../../../operations/queue-status.ts'
import { planRedrive, type RedrivePlan, redrive } from '../../../operations/redrive.ts'
import { ofGroup, settingsOf } from '../../../operations/requests/configs.ts'
import { unlessDenied } from '../../../operations/requests/denied.ts'
import { knownGroup } from '../../../operations/requests/groups.ts'
import { parsePlace } from '../../../operations/requests/places.ts'
import {
  DismissRequest,
  Group,
  GroupChange,
  GroupList,
  type GroupRow,
  REDRIVE_MAX,
  RedriveRequest,
  RedriveResult,
  SeekRequest,
  SeekResult
} from '../../contract/groups.ts'
import type { ClusterAccess } from '../cluster/cluster.ts'
import { describedSettings } from '../cluster/described-settings.ts'
import { lagHistory } from '../cluster/history.ts'
import { filterOf } from '../records/filters.ts'
import { Deletion, Done, type Route, route } from './route.ts'

const Named = Type.Object({ group: Type.String() })
const SORTS = ['name', 'behind', 'lag', 'members'] as const

export const groupRoutes: readonly Route[] = [
  route({
    method: 'GET',
    url: '/api/groups',
    summary: 'Groups of all types with their lag in records and in time',
    needs: 'Describe on each group that is listed',
    query: Type.Object({
      search: Type.Optional(Type.String({ description: 'A part of the name' })),
      state: Type.Optional(Type.String()),
      sort: Type.Optional(Type.Union(SORTS.map(each => Type.Literal(each)))),
      offset: Type.Optional(Type.Integer({ minimum: 0 })),
      limit: Type.Optional(Type.Integer({ minimum: 1, maximum: 1000 }))
    }),
    response: GroupList,
    handle: async ({ query }, cluster) => {
      const { search = '', state, sort = 'name', offset = 0, limit = 100 } = query
      // The survey comes first, because a change in it discards the lags from before.
      const nodes = await cluster.nodes.get().catch(ignoreFailure)
      const lags = await cluster.measuredLags()
      const isCurrent = nodes?.hasController === true && !cluster.lagReading.hasFailed
      const word = search.trim().toLowerCase()
      const rows = lags.groups
        .filter(each => each.group.toLowerCase().includes(word) && (state === undefined || each.state === state))
        .map(
          (each): GroupRow => ({
            ...each,
            ...(isProgressGroup(each) && { isInternal: true }),
            trend: lags.trendOf(each.group),
            topics: [...each.topics.keys()].sort(),
            troubles: kindsOf(each.troubles)
          })
        )
      const values: Record<string, (row: GroupRow) => number> = {
        behind: each => each.behindMs ?? -1,
        lag: each => each.lag ?? -1,
        members: each => each.members ?? -1
      }
      const amountOf = values[sort]
      if (amountOf !== undefined)
        rows.sort((a, b) => Number(a.isInternal ?? false) - Number(b.isInternal ?? false) || amountOf(b) - amountOf(a))
      return { total: rows.length, isCurrent, groups: rows.slice(offset, offset + limit) }
    }
  }),
  route({
    method: 'GET',
    url: '/api/groups/:group',
    summary: 'One group: members, positions, lag over time, and rebalances with their causes',
    needs: 'Describe on group {group}',
    params: Named,
    response: Group,
    handle: ({ params }, cluster) => groupView(params.group, cluster)
  }),
  route({
    method: 'POST',
    url: '/api/groups/:group/seek',
    summary: 'Reset the offsets of a group, even while its members run',
    needs: 'Read on group {group} and on its topics',
    params: Named,
    body: SeekRequest,
    response: SeekResult,
    handle: async ({ params: { group }, body }, cluster) => {
      const { dryRun = false, preview, ...asked } = body
      const { to, by, topics, discard } = asked
      if ((to === undefined) === (by === undefined)) {
        throw new MoldauError('ERR_USAGE', 'give either `to` or `by`')
      }
      const { previewed, keep } = cluster.previews.of<SeekPlan>(['seek', group, asked], { dryRun, preview })
      const remote = await cluster.remote()
      const warnings: string[] = []
      const target = {
        onWarnings: (each: readonly string[]) => warnings.push(...each),
        to: to === undefined ? undefined : parsePlace(to),
        by: by === undefined ? undefined : parseShift(by),
        topic: topics?.map(parseTopicChoice),
        discard
      }
      const plan = previewed ?? (await previewSeek(remote, await knownGroup(remote, group), target))
      const { info, moves } = dryRun ? plan : await executeSeek(remote, target, plan)
      return {
        ...(dryRun && { preview: keep(plan) }),
        isChanged: !dryRun,
        members: info.members.length,
        partitions: moves.map(reportedMove),
        ...(warnings.length > 0 && { warnings })
      }
    }
  }),
  route({
    method: 'DELETE',
    url: '/api/groups/:group',
    summary: 'Delete an empty group and its committed offsets',
    needs: 'Delete on group {group}',
    params: Named,
    query: Deletion,
    response: Done,
    handle: async ({ params: { group }, query }, cluster) => {
      const remote = await cluster.remote()
      const info = await knownGroup(remote, group)
      if (!query.internal) refuseInternalGroup(info, '?internal=true')
      await deleteGroup(remote, info)
      return { done: true }
    }
  }),
  route({
    method: 'PATCH',
    url: '/api/groups/:group',
    summary: 'Change settings of a group, or switch its dead letters on',
    needs: 'AlterConfigs on group {group}, and Create or AlterConfigs on a dead-letter topic',
    params: Named,
    body: GroupChange,
    response: Done,
    handle: async ({ params, body }, cluster) => {
      await configureGroup(await cluster.remote(), params.group, body)
      return { done: true }
    }
  }),
  route({
    method: 'POST',
    url: '/api/groups/:group/redrive',
    summary: 'Send the dead letters of a group back to their topics',
    needs:
      'Describe on group {group} and DescribeConfigs on it, Read on group {group}.redrive and on the dead-letter topic, and Read and Write on the original topics',
    params: Named,
    body: RedriveRequest,
    response: RedriveResult,
    handle: ({ params, body }, cluster) => handleDeadLetters(params.group, body, false, cluster)
  }),
  route({
    method: 'POST',
    url: '/api/groups/:group/dismiss',
    summary: 'Give up dead letters of a group, so that no redrive sends them and no warning counts them',
    needs:
      'Describe on group {group} and DescribeConfigs on it, and Read on group {group}.redrive and on the dead-letter topic',
    params: Named,
    body: DismissRequest,
    response: RedriveResult,
    handle: ({ params, body }, cluster) => handleDeadLetters(params.group, body, true, cluster)
  })
]

async function handleDeadLetters(
  group: string,
  { dryRun, preview, confirm, ...asked }: Static<typeof RedriveRequest>,
  dismisses: boolean,
  cluster: ClusterAccess
): Promise<RedriveResult> {
  const { previewed, keep } = cluster.previews.of<RedrivePlan>(['redrive', dismisses, group, asked], {
    dryRun,
    preview
  })
  const { filters, ...selection } = asked
  const search = { filter: filterOf(filters), decoder: cluster.schemas.decoder }
  const options = { max: REDRIVE_MAX, ...selection, search, dismisses, confirm, previewed }
  const remote = await cluster.remote()
  if (!dryRun) return await redrive(remote, group, options)
  const plan = await planRedrive(remote, group, options)
  return { ...plan.result, preview: keep(plan) }
}

/** True if a group setting applies to this type of group. The name of a setting contains its group type, except for the
 *  dead-letter settings, which apply to share groups. */
function appliesTo(type: string, setting: string): boolean {
  return setting.startsWith('errors.deadletterqueue.') ? type === 'share' : setting.split('.').includes(type)
}

async function groupView(name: string, cluster: ClusterAccess): Promise<Group> {
  const remote = await cluster.remote()
  const [info, [settings], lags, recorded] = await Promise.all([
    groupReport(remote, name),
    unlessDenied(settingsOf(remote, [ofGroup(name)]), []),
    cluster.measuredLags(),
    cluster.mayDescribeCluster ? lagHistory(remote, name) : []
  ])
  const nowMs = Date.now()
  const isCurrent = (each: TopicPartition & { lag: number | null }): boolean =>
    each.lag === 0 || (info.queue !== null && isOnSchedule(info.queue, each))
  const partitions = info.partitions.map(({ nextTimestamp, ...each }) => ({
    ...each,
    behindMs: isCurrent(each) ? 0 : nextTimestamp === null ? null : Math.max(0, nowMs - nextTimestamp)
  }))
  const known = partitions.filter(each => each.lag !== null)
  return {
    group: name,
    ...(isProgressGroup(info) && { isInternal: true }),
    state: info.state,
    protocol: info.protocol,
    withoutLeader: lags.groups.find(each => each.group === name)?.withoutLeader ?? 0,
    type: info.type,
    queue: info.queue,
    deadLetters: info.deadLetters,
    troubles: [...info.troubles],
    settings: settings ? describedSettings('group', settings).filter(each => appliesTo(info.type, each.name)) : null,
    members: info.members.map(({ clientHost, partitions: assigned, ...member }) => {
      return { ...member, host: clientHost.replace(/^\//, ''), partitions: assigned.length }
    }),
    partitions,
    lag: known.length === 0 ? null : known.reduce((sum, each) => sum + (each.lag ?? 0), 0),
    behindMs: known.length === 0 ? null : Math.max(...known.map(each => each.behindMs ?? 0)),
    trend: lags.trendOf(name),
    lagSeries: lags.seriesOf(name, recorded),
    history: [...info.rebalances]
  }
}
