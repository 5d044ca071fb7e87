// The routes under /api/groups: list the groups, describe a group, move its offsets, or delete it.
import { Type } from 'typebox'
import { ErrorCode } from '../../../protocol/errors.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import { deleteGroups } from '../../../protocol/messages/delete-groups.ts'
import { describedPartitions } from '../../operations/group-positions.ts'
import { applySeek, parseShift, parseTopicChoice, planSeek } from '../../operations/group-seek.ts'
import { groupHistory, knownGroup } from '../../remote/groups.ts'
import { parsePlace } from '../../remote/places.ts'
import { ResponseError } from '../../remote/remote.ts'
import { Group, GroupList, type GroupRow, SeekRequest, SeekResult } from '../contract.ts'
import type { Cluster } from './cluster.ts'
import { rebalancesOf } from './rebalances.ts'
import { Done, type Route, route } from './route.ts'

const Named = Type.Object({ group: Type.String() })
const SORTS = ['name', 'behind', 'lag', 'members'] as const

export const groupRoutes: readonly Route[] = [
  route({
    method: 'GET',
    url: '/api/groups',
    summary: 'Consumer groups with their lag in records and in time',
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
      const lags = await cluster.measuredLags()
      const word = search.toLowerCase()
      const rows = lags.groups
        .filter(each => each.group.toLowerCase().includes(word) && (state === undefined || each.state === state))
        .map((each): GroupRow => ({ ...each, trend: lags.trendOf(each.group), topics: [...each.topics.keys()].sort() }))
      const values: Record<string, (row: GroupRow) => number> = {
        behind: each => each.behindMs ?? -1,
        lag: each => each.lag ?? -1,
        members: each => each.members ?? -1
      }
      const amountOf = values[sort]
      if (amountOf !== undefined) rows.sort((a, b) => amountOf(b) - amountOf(a))
      return { total: rows.length, groups: rows.slice(offset, offset + limit) }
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
    summary: 'Move the position of a group, even while its members run',
    needs: 'Read on group {group} and on its topics',
    params: Named,
    body: SeekRequest,
    response: SeekResult,
    handle: async ({ params: { group }, body }, cluster) => {
      const { to, by, topics, dryRun = false } = body
      if ((to === undefined) === (by === undefined)) {
        throw new MoldauError('ERR_USAGE', 'give either `to` or `by`')
      }
      const remote = await cluster.remote()
      const info = await knownGroup(remote, group)
      const moves = await planSeek(remote, info, {
        to: to === undefined ? undefined : parsePlace(to),
        by: by === undefined ? undefined : parseShift(by),
        topic: topics?.map(parseTopicChoice)
      })
      if (!dryRun) await applySeek(remote, info, moves)
      return { isChanged: !dryRun, members: info.members.length, partitions: [...moves] }
    }
  }),
  route({
    method: 'DELETE',
    url: '/api/groups/:group',
    summary: 'Delete a group without members, with its committed offsets',
    needs: 'Delete on group {group}',
    params: Named,
    response: Done,
    handle: async ({ params: { group } }, cluster) => {
      const remote = await cluster.remote()
      await knownGroup(remote, group)
      const request = { groupsNames: [group] }
      const { results } = await remote.toCoordinator(group, deleteGroups, request, response => {
        return response.results[0]?.errorCode ?? ErrorCode.NONE
      })
      const { errorCode = ErrorCode.NONE } = results[0] ?? {}
      if (errorCode !== ErrorCode.NONE) throw new ResponseError(errorCode, `group ${group}`)
      return { done: true }
    }
  })
]

async function groupView(name: string, cluster: Cluster): Promise<Group> {
  const remote = await cluster.remote()
  const info = await knownGroup(remote, name)
  const [described, history, lags] = await Promise.all([
    describedPartitions(remote, info),
    groupHistory(remote, name),
    cluster.measuredLags()
  ])
  const nowMs = Date.now()
  const partitions = described.map(({ nextTimestamp, ...each }) => ({
    ...each,
    behindMs: each.lag === 0 ? 0 : nextTimestamp === null ? null : Math.max(0, nowMs - nextTimestamp)
  }))
  const known = partitions.filter(each => each.lag !== null)
  return {
    group: name,
    state: info.state,
    protocol: info.protocol,
    members: info.members.map(({ memberId, instanceId, clientId, clientHost, partitions: assigned }) => {
      return { memberId, instanceId, clientId, host: clientHost.replace(/^\//, ''), partitions: assigned.length }
    }),
    partitions,
    lag: known.length === 0 ? null : known.reduce((sum, each) => sum + (each.lag ?? 0), 0),
    behindMs: known.length === 0 ? null : Math.max(...known.map(each => each.behindMs ?? 0)),
    trend: lags.trendOf(name),
    lagSeries: lags.seriesOf(name),
    history: [...rebalancesOf(history)]
  }
}
