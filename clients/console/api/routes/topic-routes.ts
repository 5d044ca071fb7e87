// The routes under /api/topics: list the topics, describe one with its partitions and settings, and make changes.

import { Type } from 'typebox'
import { plainValue } from '../../../../broker/config/units.ts'
import { ignoreFailure } from '../../../../protocol/failure.ts'
import { statusesOf } from '../../../operations/checks/observations.ts'
import { isProgressGroup, refuseInternalTopic } from '../../../operations/internal.ts'
import { tiersIn } from '../../../operations/partitions/tiers.ts'
import { ofTopic, settingsOf } from '../../../operations/requests/configs.ts'
import { unlessDenied } from '../../../operations/requests/denied.ts'
import { boundsOf } from '../../../operations/requests/places.ts'
import type { Remote } from '../../../operations/requests/remote.ts'
import { keyOf, offsetsAt, queriesAt, type TopicInfo, topicsOf } from '../../../operations/requests/topics.ts'
import { ignoredRetention } from '../../../operations/retention-change.ts'
import { addPartitions, createEach, deleteEach } from '../../../operations/topics.ts'
import { SettingsResult, Topic, TopicChange, TopicDraft, TopicList, type TopicRow } from '../../contract/contract.ts'
import type { ClusterAccess } from '../cluster/cluster.ts'
import { deletionOf, type OldestSegment, type Retention } from '../cluster/deletion.ts'
import { describedSettings } from '../cluster/described-settings.ts'
import { changeSettings } from '../cluster/settings-change.ts'
import { type Contents, contentsOf } from '../cluster/topic-contents.ts'
import { requireSameTopic } from '../cluster/topic-id.ts'
import { replicasOn, type Sizes, storeSizeOf, totalBytes } from '../cluster/topic-sizes.ts'
import { topicIdOf } from '../records/records.ts'
import { Deletion, Done, type Route, route } from './route.ts'

type Row = Omit<TopicRow, keyof Contents>

const Named = Type.Object({ topic: Type.String() })
const LISTED_MAX = 1000
/** ListOffsets with this timestamp returns the first record's offset together with its timestamp. */
const FIRST_TIME = 0
/** The time of the oldest record is shown only for topics with at most this many partitions, because finding that time
 *  takes a lookup in each partition. */
const ASKED_MAX = 1000
const OLDEST_WAIT_MS = 3000

const SORTS = ['name', 'records', 'bytes', 'partitions'] as const

export const topicRoutes: readonly Route[] = [
  route({
    method: 'GET',
    url: '/api/topics',
    summary: 'Topics with their size and traffic',
    needs: 'Describe on each topic that is listed',
    query: Type.Object({
      search: Type.Optional(Type.String({ description: 'A part of the name' })),
      internal: Type.Optional(Type.Boolean({ description: 'Also list the internal topics' })),
      sort: Type.Optional(Type.Union(SORTS.map(each => Type.Literal(each)))),
      offset: Type.Optional(Type.Integer({ minimum: 0 })),
      limit: Type.Optional(Type.Integer({ minimum: 1, maximum: LISTED_MAX }))
    }),
    response: TopicList,
    handle: async ({ query }, cluster) => {
      const { search = '', internal = false, sort = 'name', offset = 0, limit = 100 } = query
      const [topics, mirrors, sizes, lags] = await Promise.all([
        cluster.topics.get(),
        cluster.mirrorNames.get(),
        cluster.sizes.get(),
        cluster.measuredLags()
      ])
      const groups = new Map<string, number>()
      for (const each of lags.groups) {
        for (const topic of each.topics.keys()) groups.set(topic, (groups.get(topic) ?? 0) + 1)
      }
      const word = search.trim().toLowerCase()
      const rows = topics
        .filter(each => (internal || !each.isInternal) && each.name.toLowerCase().includes(word))
        .map(each => rowOf(each, sizes, groups, cluster))
      const values: Record<string, (row: Row) => number> = {
        records: each => each.recordsIn ?? 0,
        bytes: totalBytes,
        partitions: each => each.partitions
      }
      const amountOf = values[sort]
      if (amountOf !== undefined) rows.sort((a, b) => amountOf(b) - amountOf(a))
      const shown = rows.slice(offset, offset + limit)
      const byName = new Map(topics.map(each => [each.name, each]))
      const contents = await contentsOf(
        await cluster.reader(),
        shown.map(each => byName.get(each.topic)!)
      )
      const { hasController } = await cluster.nodes.get()
      return {
        total: rows.length,
        hasController,
        topics: shown.map((each, index) => ({ ...each, ...contents[index]!, ...mirrorOf(each.topic, mirrors) }))
      }
    }
  }),
  route({
    method: 'POST',
    url: '/api/topics',
    summary: 'Create a topic',
    needs: 'Create on topic {name} or on the cluster',
    body: TopicDraft,
    response: SettingsResult,
    handle: async ({ body }, cluster) => {
      const settings = Object.entries(body.settings ?? {}).map(([name, value]) => {
        return { name, value: plainValue(name, value) }
      })
      const remote = await cluster.remote()
      const [created] = await createEach(remote, [{ ...body, settings }])
      if (created?.error) throw created.error
      const warnings = await ignoredRetention(remote, body.name, settings)
      return { done: true, ...(warnings.length > 0 && { warnings }) }
    }
  }),
  route({
    method: 'GET',
    url: '/api/topics/:topic',
    summary: 'One topic: partitions, settings, groups, and when its oldest records will be deleted',
    needs: 'Describe on topic {topic}',
    params: Named,
    response: Topic,
    handle: ({ params }, cluster) => topicView(params.topic, cluster)
  }),
  route({
    method: 'PATCH',
    url: '/api/topics/:topic',
    summary: 'Add partitions, or change settings',
    needs: 'AlterConfigs on topic {topic} to change settings, and Alter to add partitions',
    params: Named,
    body: TopicChange,
    response: SettingsResult,
    handle: async ({ params: { topic }, body }, cluster) => {
      const remote = await cluster.remote()
      await topicsOf(remote, [topic])
      const result = await changeSettings(remote, ofTopic(topic), body)
      if (body.partitions !== undefined)
        await addPartitions(remote, topic, body.partitions, { validateOnly: !result.done })
      return result
    }
  }),
  route({
    method: 'DELETE',
    url: '/api/topics/:topic',
    summary: 'Delete a topic with all its records',
    needs: 'Delete on topic {topic}',
    params: Named,
    query: Type.Object({ ...Deletion.properties, topicId: Type.Optional(Type.String()) }),
    response: Done,
    handle: async ({ params, query }, cluster) => {
      const remote = await cluster.remote()
      const [info] = (await topicsOf(remote, [params.topic])) as [TopicInfo]
      if (!query.internal) refuseInternalTopic(info, cluster.options.schemasTopic, '?internal=true')
      if (query.topicId !== undefined) await requireSameTopic(remote, params.topic, query.topicId)
      const [deleted] = await deleteEach(remote, [params.topic])
      if (deleted?.error) throw deleted.error
      return { done: true }
    }
  })
]

function rowOf(
  { name, isInternal, partitions }: TopicInfo,
  sizes: Sizes | null,
  groups: ReadonlyMap<string, number>,
  { traffic }: ClusterAccess
): Row {
  const rates = traffic.ratesOfTopic(name)
  return {
    topic: name,
    isInternal,
    partitions: partitions.length,
    replicas: partitions[0]?.replicas.length ?? 0,
    outOfSync: partitions.filter(each => each.isr.length < each.replicas.length).length,
    withoutLeader: partitions.filter(each => each.leader < 0).length,
    bytes: sizes && (sizes.topics.get(name) ?? 0),
    ...storeSizeOf(sizes, name),
    groups: groups.get(name) ?? 0,
    recordsIn: rates?.recordsIn ?? null,
    bytesIn: rates?.bytesIn ?? null,
    bytesOut: rates?.bytesOut ?? null
  }
}

function mirrorOf(topic: string, mirrors: ReadonlyMap<string, string>): { mirror?: string } {
  const mirror = mirrors.get(topic)
  return mirror === undefined ? {} : { mirror }
}

async function topicView(name: string, cluster: ClusterAccess): Promise<Topic> {
  const remote = await cluster.remote()
  const [info] = (await topicsOf(remote, [name])) as [TopicInfo]
  const led = info.partitions.filter(each => each.leader >= 0).map(({ partition }) => ({ topic: name, partition }))
  const [bounds, [settings = null], sizes, lags, oldest, replicas, mirrors] = await Promise.all([
    boundsOf(remote, led),
    unlessDenied(settingsOf(remote, [ofTopic(name)]), []),
    cluster.sizes.get(),
    cluster.measuredLags(),
    oldestTimeIfAtHand(cluster, led),
    cluster.mayDescribeCluster ? leaderReplicas(cluster, info) : null,
    cluster.mirrorNames.get()
  ])
  const tiers = tiersIn(replicas ?? [])
  const segments = replicas && oldestSegments(replicas, oldest ?? Date.now())
  const boundsBy = new Map(bounds.map(each => [each.partition, each]))
  const rates = cluster.traffic.ratesOfTopic(name)
  return {
    topic: name,
    topicId: await topicIdOf(remote, name),
    isInternal: cluster.isInternal(info),
    ...mirrorOf(name, mirrors),
    partitions: info.partitions.map(({ partition, leader, replicas, isr }) => ({
      partition,
      leader,
      replicas: [...replicas],
      inSync: [...isr],
      start: boundsBy.get(partition)?.start ?? null,
      end: boundsBy.get(partition)?.end ?? null,
      bytes: sizes?.replicas.get(keyOf({ topic: name, partition }))?.get(leader) ?? null,
      ...(tiers.has(partition) && { tiers: tiers.get(partition)! })
    })),
    bytes: sizes && (sizes.topics.get(name) ?? 0),
    recordsIn: rates?.recordsIn ?? null,
    bytesIn: rates?.bytesIn ?? null,
    bytesOut: rates?.bytesOut ?? null,
    oldest,
    deletion: settings && segments && deletionOf(retentionOf(settings), segments, Date.now()),
    settings: settings && describedSettings('topic', settings),
    groups: lags.groups.flatMap(({ group, type, topics }) => {
      const here = topics.get(name)
      const isQueue = type === 'share' && !isProgressGroup({ group, type })
      return here === undefined ? [] : [{ group, ...here, ...(isQueue && { isQueue }) }]
    })
  }
}

function retentionOf(settings: readonly { readonly name: string; readonly value: string | null }[]): Retention {
  const textOf = (name: string): string | null => settings.find(each => each.name === name)?.value ?? null
  return {
    policy: textOf('cleanup.policy') ?? 'delete',
    ms: Number(textOf('retention.ms') ?? -1),
    bytes: Number(textOf('retention.bytes') ?? -1)
  }
}

async function oldestTime(remote: Remote, led: readonly { topic: string; partition: number }[]) {
  if (led.length === 0 || led.length > ASKED_MAX) return null
  const found = await offsetsAt(remote, queriesAt(led, FIRST_TIME))
  const times = found.map(each => each.timestamp).filter(each => each >= 0)
  return times.length === 0 ? null : Math.min(...times)
}

/** The page must appear while the store is down. */
async function oldestTimeIfAtHand(cluster: ClusterAccess, led: readonly { topic: string; partition: number }[]) {
  const { survey } = await cluster.nodes.get()
  const stores = statusesOf(survey).flatMap(each => each.store)
  const remote = await cluster.remote()
  if (stores.every(each => each.tieredReplicas === 0)) return await oldestTime(remote, led)
  // A request that waits for the store would hold up all others on its connection.
  return await remote
    .another({ apiTimeoutMs: 0, signal: AbortSignal.timeout(OLDEST_WAIT_MS) })
    .then(own => oldestTime(own, led).finally(() => own.close()))
    .catch(ignoreFailure)
}

async function leaderReplicas(cluster: ClusterAccess, { name, partitions }: TopicInfo) {
  const remote = await cluster.remote()
  const byLeader = new Map<number, number[]>()
  for (const { partition, leader } of partitions) {
    if (leader >= 0) byLeader.set(leader, [...(byLeader.get(leader) ?? []), partition])
  }
  const found = await Promise.all(
    [...byLeader].map(([leader, numbers]) => replicasOn(remote, leader, [{ topic: name, partitions: numbers }]))
  )
  return found.flat().flatMap(each => each.partitions)
}

/** `oldestMs` stands in for the time of a remote segment that only the store knows. */
function oldestSegments(replicas: Awaited<ReturnType<typeof leaderReplicas>>, oldestMs: number): OldestSegment[] {
  return replicas.flatMap(({ partitionSize, oldestSegmentBytes, oldestSegmentTimestamp, tiers: [tiers] }) => {
    if (tiers !== undefined && tiers.remoteSegments > 0) {
      return {
        partitionBytes: tiers.remoteBytes + tiers.pendingBytes,
        segmentBytes: tiers.remoteBytes / tiers.remoteSegments,
        newestTimestamp: tiers.oldestRemoteTimestamp < 0 ? oldestMs : tiers.oldestRemoteTimestamp
      }
    }
    if (oldestSegmentBytes <= 0) return []
    return { partitionBytes: partitionSize, segmentBytes: oldestSegmentBytes, newestTimestamp: oldestSegmentTimestamp }
  })
}
