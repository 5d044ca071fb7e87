// The routes under /api/moves: the moves in progress, and balance and drain with their preview.

import { Type } from 'typebox'
import { ErrorCode } from '../../../../protocol/errors.ts'
import { MoldauError } from '../../../../protocol/failure.ts'
import { busiestBytes, endlessMoves, partitionsAfter, shareOf } from '../../../operations/balance/figures.ts'
import { bytesToCopy, type Goal, namesText } from '../../../operations/balance/layout.ts'
import { checkNodes } from '../../../operations/balance/membership.ts'
import { runStateOf, stopRun } from '../../../operations/balance/run-state.ts'
import { parseThrottle, THROTTLE } from '../../../operations/balance/throttle.ts'
import { planWarnings } from '../../../operations/balance/warnings.ts'
import { bytesText } from '../../../operations/quantities.ts'
import { unlessDenied } from '../../../operations/requests/denied.ts'
import { ResponseError } from '../../../operations/requests/remote.ts'
import { topicsOf } from '../../../operations/requests/topics.ts'
import { type Minimums, minimumsOf } from '../../../operations/write-tolerance.ts'
import { MovePreview, MoveRequest, MoveRun, MoveStart, Moves } from '../../contract/cluster.ts'
import type { ClusterAccess } from '../cluster/cluster.ts'
import { movesInProgress } from '../cluster/moves-in-progress.ts'
import { promptly } from '../cluster/prompt.ts'
import type { Preview } from '../moves/runs.ts'
import { Done, type Route, route, type Surroundings } from './route.ts'

const TO_PLAN = 'Describe on the cluster and on all topics, and DescribeConfigs on the cluster'
const TO_MOVE = 'Alter on the cluster and AlterConfigs on it'
const PREVIEW_MS = 60_000
const LISTED_MAX = 1000

export const moveRoutes: readonly Route[] = [
  route({
    method: 'GET',
    url: '/api/moves',
    summary: 'The moves of partitions in progress, and the last balance or drain of this console',
    needs: 'Describe on the cluster',
    response: Moves,
    handle: async (_, cluster, around) => {
      const [moves, state] = await promptly(cluster, { needsController: true }, (remote, { nodes }) =>
        Promise.all([
          movesInProgress(
            remote,
            nodes.filter(each => each.isReachable).map(each => each.id)
          ),
          unlessDenied(runStateOf(remote), null)
        ])
      )
      const run = latestRun(cluster, around)
      const runId = state?.runId ?? null
      const isRunning = run?.state === 'running' || runId !== null
      return { isRunning, runId, throttle: state && Number.isFinite(state.rate) ? state.rate : null, run, moves }
    }
  }),
  route({
    method: 'POST',
    url: '/api/moves/preview',
    summary: 'Plan a balance or a drain, and change nothing',
    needs: TO_PLAN,
    body: MoveRequest,
    response: MovePreview,
    handle: async ({ body: { drain, replicationFactor, throttle = THROTTLE } }, cluster) => {
      const goal: Goal = drain
        ? { kind: 'drain', nodes: drain, replicationFactor }
        : { kind: 'balance', replicationFactor }
      const rate = parseThrottle(throttle)
      return await promptly(cluster, { limitMs: PREVIEW_MS }, async remote => {
        await checkNodes(remote, goal)
        const preview = await cluster.moves.preview(remote, goal, rate)
        return previewView(preview, await minimumsOf(remote, await topicsOf(remote, null)))
      })
    }
  }),
  route({
    method: 'POST',
    url: '/api/moves',
    summary: 'Start exactly the moves of a preview. The status is 409 if they no longer fit the cluster',
    needs: TO_MOVE,
    body: MoveStart,
    response: MoveRun,
    handle: async ({ body }, cluster) => {
      requireAlter(cluster)
      const remote = await cluster.remote()
      return await cluster.moves.begin(await remote.another(), body.preview)
    }
  }),
  route({
    method: 'DELETE',
    url: '/api/moves',
    summary: 'Stop the running balance or drain. Its unfinished moves are cancelled, and the finished ones stay',
    needs: TO_MOVE,
    query: Type.Object({ runId: Type.Optional(Type.String()) }),
    response: Done,
    handle: async ({ query: { runId } }, cluster) => {
      requireAlter(cluster)
      const remote = await cluster.remote()
      if (runId !== undefined && ((await runStateOf(remote)).runId ?? runId) !== runId)
        throw new MoldauError('ERR_CONFLICT', 'another run has begun meanwhile; nothing was stopped')
      await stopRun(remote)
      return { done: true }
    }
  })
]

/** Checked first, because a run changes settings before it sends a request that needs Alter. */
function requireAlter(cluster: ClusterAccess): void {
  if (!cluster.mayAlterCluster) throw new ResponseError(ErrorCode.CLUSTER_AUTHORIZATION_FAILED, 'moves')
}

/** The notes of another caller's run are left out, because they can name topics that this caller may not describe. */
function latestRun(cluster: ClusterAccess, around: Surroundings): MoveRun | null {
  const runs = around.clusters().flatMap(each => each.moves.latest ?? [])
  const [latest] = runs.sort((a, b) => b.beganMs - a.beganMs)
  if (latest === undefined) return null
  return latest === cluster.moves.latest ? latest.view : { ...latest.view, notes: [] }
}

function previewView({ id, goal, plan, rate, earlierRunId }: Preview, minimums: Minimums): MovePreview {
  const { layout, moves } = plan
  const after = partitionsAfter(layout, moves)
  const endless = endlessMoves(moves, rate)
  const notes = earlierRunId === null ? [] : ['another balance or drain is running; this one takes over from it']
  notes.push(...planWarnings(plan, goal, minimums))
  if (endless.length > 0) {
    notes.push(`${namesText(endless)} cannot catch up with new records at ${bytesText(rate)}/s; raise the throttle`)
  }
  return {
    id,
    brokers: layout.brokers.map(each => ({
      id: each.id,
      isRunning: each.isLive,
      before: shareOf(each.id, layout.partitions),
      after: shareOf(each.id, after)
    })),
    total: moves.length,
    bytes: bytesToCopy(moves),
    estimatedMs: Number.isFinite(rate) ? Math.round((busiestBytes(moves) / rate) * 1000) : null,
    moves: moves
      .map(each => {
        const { topic, partition, leader, from, to } = each
        return { topic, partition, leader, from: [...from], to: [...to], bytes: bytesToCopy([each]) }
      })
      .sort((a, b) => b.bytes - a.bytes)
      .slice(0, LISTED_MAX),
    notes
  }
}
