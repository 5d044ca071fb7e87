// /api/replays: copies a range of a topic, with a preview and progress.

import { Type } from 'typebox'
import { MoldauError } from '../../../../protocol/failure.ts'
import { Claim, changedSincePreview, lastRunOf } from '../../../operations/claims.ts'
import { ExpiryCheck, targetSettings } from '../../../operations/expiry-check.ts'
import type { DeletedRange } from '../../../operations/ranges.ts'
import { parseRate } from '../../../operations/records/rate.ts'
import { Copy } from '../../../operations/replay-copy.ts'
import {
  countMatches,
  preview,
  rangesOf,
  refuseExpired,
  replayAction,
  type Search
} from '../../../operations/replay-plan.ts'
import { boundsOf, parsePlace } from '../../../operations/requests/places.ts'
import type { Remote } from '../../../operations/requests/remote.ts'
import { type BoundedSpan, deletionWarnings, refuseDeleted } from '../../../operations/requests/spans.ts'
import { type TopicInfo, topicsOf } from '../../../operations/requests/topics.ts'
import { createLike, whenKnown } from '../../../operations/topics.ts'
import { Replay, ReplayRequest, RunningReplays } from '../../contract/contract.ts'
import type { ClusterAccess } from '../cluster/cluster.ts'
import { requireSameTopic } from '../cluster/topic-id.ts'
import { filterOf } from '../records/filters.ts'
import { topicIdOf } from '../records/records.ts'
import { type Replays, rangeOf } from '../records/replays.ts'
import { type Route, route, type Surroundings } from './route.ts'

const Identified = Type.Object({ id: Type.String() })
/** The maximum number of running replays for each caller, on a broker with security. */
const RUNNING_MAX = 4
const ALL_RUNNING_MAX = 32
const COUNT_MS = 2000
const OWNER_OR_ADMINISTRATOR = 'the user who started the replay, or Alter on the cluster'

export const replayRoutes: readonly Route[] = [
  route({
    method: 'POST',
    url: '/api/replays',
    summary: 'Copy a range of records to another topic, or to the same topic again',
    needs:
      'Read on topic {topic} and Write on topic {into}; to create {into}, also Create on it and DescribeConfigs on {topic}',
    body: ReplayRequest,
    response: Replay,
    handle: ({ body }, cluster, around) => start(body, cluster, around)
  }),
  route({
    method: 'GET',
    url: '/api/replays',
    summary: 'The replays that are running on this broker',
    needs: "nothing for one's own replays, and Alter on the cluster for those of other users",
    response: RunningReplays,
    handle: async (_, cluster, around) =>
      visibleTo(cluster, around).flatMap(({ replays, caller }) =>
        replays
          .allRunning()
          .map(({ id, topic, into }) => ({ ...viewOf(replays, id), topic, into, user: caller?.principal ?? null }))
      )
  }),
  route({
    method: 'GET',
    url: '/api/replays/:id',
    summary: 'The progress of a replay',
    needs: OWNER_OR_ADMINISTRATOR,
    params: Identified,
    response: Replay,
    handle: async ({ params }, cluster, around) => {
      cluster.replays.renew(params.id, around.requestId)
      return viewOf(replaysWith(params.id, cluster, around), params.id)
    }
  }),
  route({
    method: 'DELETE',
    url: '/api/replays/:id',
    summary: 'Stop a replay',
    needs: OWNER_OR_ADMINISTRATOR,
    params: Identified,
    response: Replay,
    handle: async ({ params }, cluster, around) => {
      const replays = replaysWith(params.id, cluster, around)
      replays.stop(params.id)
      return viewOf(replays, params.id)
    }
  })
]

/** The callers whose replays `cluster` may see and stop. */
function visibleTo(cluster: ClusterAccess, { clusters }: Surroundings): readonly ClusterAccess[] {
  return clusters().filter(each => cluster.mayAlterCluster || each.caller?.principal === cluster.caller?.principal)
}

function replaysWith(id: string, cluster: ClusterAccess, around: Surroundings): Replays {
  return (visibleTo(cluster, around).find(each => each.replays.view(id) !== null) ?? cluster).replays
}

function viewOf(replays: Replays, id: string): Replay {
  const found = replays.view(id)
  if (found !== null) return found
  throw new MoldauError(
    'ERR_UNKNOWN_NAME',
    'this replay is not known; the broker was restarted, or another user started it'
  )
}

function expiryCheck(remote: Remote, topic: string, exists: boolean, warnings: string[]): ExpiryCheck {
  return new ExpiryCheck({
    settingsOf: into => targetSettings({ source: remote, target: remote }, topic, into, exists),
    remedy: 'omit keepTimestamps, or accept the loss with allowExpired',
    warn: text => warnings.push(text)
  })
}

type Plan = Awaited<ReturnType<typeof rangesOf>> & { readonly topicId: string; readonly lastRun: string | null }

async function planOf(remote: Remote, topic: TopicInfo, request: ReplayRequest): Promise<Plan> {
  const { into, filters, from, to, partitions, exact, openTransactions } = request
  const ranges = await rangesOf(remote, topic, {
    isHttp: true,
    exact,
    openTransactions,
    from: parsePlace(from),
    ...(to !== undefined && { to: parsePlace(to) }),
    ...(partitions !== undefined && { partition: partitions })
  })
  const topicId = await topicIdOf(remote, topic.name)
  return { ...ranges, topicId, lastRun: await lastRunOf(remote, replayAction(into, ranges.spans, filters)) }
}

/** Rejects if the topic has lost records of the plan. */
async function stillWhole(remote: Remote, topic: string, plan: Plan): Promise<Plan> {
  await requireSameTopic(remote, topic, plan.topicId)
  const filled = plan.spans.filter(each => each.from < each.to)
  const bounds = await boundsOf(remote, filled)
  const lost = filled.find(({ from, to }, index) => from < bounds[index]!.start || to > bounds[index]!.end)
  if (lost === undefined) return plan
  throw changedSincePreview(`records of ${lost.topic}:${lost.partition} have been deleted`)
}

/** Empty if the count takes too long. */
async function counted(remote: Remote, ranges: readonly BoundedSpan[], search: Search): Promise<{ records?: number }> {
  const signal = AbortSignal.timeout(COUNT_MS)
  const parts = await countMatches(remote, ranges, search, signal)
  return signal.aborted ? {} : { records: parts.reduce((sum, each) => sum + (each.records ?? 0), 0) }
}

function requireRoom({ caller, replays }: ClusterAccess, { clusters }: Surroundings): void {
  if (caller !== null && replays.running >= RUNNING_MAX) {
    throw new MoldauError('ERR_TOO_LARGE', `${RUNNING_MAX} of your replays are running; stop one or let one finish`)
  }
  if (clusters().reduce((sum, each) => sum + each.replays.running, 0) >= ALL_RUNNING_MAX) {
    throw new MoldauError('ERR_TOO_LARGE', `${ALL_RUNNING_MAX} replays are running on this broker; let one finish`)
  }
}

async function start(body: ReplayRequest, cluster: ClusterAccess, around: Surroundings): Promise<Replay> {
  const { replays } = cluster
  const { dryRun, preview: id, ...request } = body
  const { topic: name, into, filters = [], rate } = request
  const { previewed, keep } = cluster.previews.of<Plan>(['replay', request], { dryRun, preview: id })
  const filter = filterOf(filters)
  const limit = rate === undefined ? null : parseRate(rate)
  const remote = await cluster.another()
  let claim: Claim | undefined
  let isHandedOver = false
  try {
    const [topic] = (await topicsOf(remote, [name])) as [TopicInfo]
    const known = (await topicsOf(remote, null)).find(each => each.name === into)
    if (known === undefined && !request.create && !dryRun) {
      throw new MoldauError('ERR_UNKNOWN_NAME', `there is no topic '${into}'; create it, or let the replay create it`)
    }
    const plan = await (previewed ? stillWhole(remote, name, previewed) : planOf(remote, topic, request))
    const ranges = plan.spans
    const warnings = [...plan.warnings]
    const onDeleted = (lost: readonly DeletedRange[]): void => {
      if (request.allowMissing) warnings.push(...deletionWarnings(lost))
      else refuseDeleted(lost, 'allowMissing')
    }
    onDeleted(plan.deleted)
    const search = { filter, decoder: cluster.schemas.decoder }
    const { parts, compression } = await preview(remote, ranges)
    if (request.keepTimestamps && !request.allowExpired) {
      const expiry = expiryCheck(remote, name, known !== undefined, warnings)
      await refuseExpired(remote, ranges, { ...search, filter: filterOf(filters), expiry, into })
    }
    if (dryRun) {
      const range = { ...rangeOf(parts), ...(await counted(remote, ranges, search)), preview: keep(plan) }
      return { ...range, id: null, state: 'preview', error: null, done: 0, copied: 0, rest: [], warnings }
    }
    claim = await Claim.take(remote, replayAction(into, ranges, filters), plan.lastRun)
    if (known === undefined) await createLike(await cluster.remote(), topic, into)
    const target = known ?? (await whenKnown(remote, into))
    requireRoom(cluster, around)
    const stop = new AbortController()
    const copy = new Copy(remote, ranges, {
      into,
      keepPartition: target.partitions.length === topic.partitions.length,
      keepTimestamps: request.keepTimestamps === true,
      ...search,
      onDeleted,
      rate: limit,
      signal: stop.signal,
      compression,
      claim
    })
    isHandedOver = true
    const about = { requestId: around.requestId, topic: name, into }
    return viewOf(
      replays,
      replays.start(about, copy, { parts, warnings }, stop, () => remote.close())
    )
  } finally {
    if (!isHandedOver) await claim?.end()
    if (!isHandedOver) remote.close()
  }
}
