// One run of balance, drain, replace or `topic move`: measures the cluster, plans the moves, and carries them out. No
// plan is stored. A later run continues by planning again, and takes over the reassignments that are still in progress.
import { isFailure, MoldauError } from '../../../protocol/failure.ts'
import type { BrokerId } from '../../../protocol/types.ts'
import { pause } from '../../../storage/files/pause.ts'
import { type Reassignment, reassignmentsOf } from '../requests/reassignments.ts'
import type { Requests } from '../requests/remote.ts'
import { cordon } from './cordons.ts'
import { Execution, type MoveProgress } from './execution.ts'
import { type Goal, isChoice, type Layout, leavingOf, type Move, moveOf, nameOf, namesText } from './layout.ts'
import { planMoves } from './plan.ts'
import { beginRun, endRun, runStateOf } from './run-state.ts'
import { type ClusterAccess, type Loads, measureLoads, surveyLayout } from './survey.ts'

export interface Plan {
  readonly layout: Layout
  readonly moves: readonly Move[]
  /** The subset of `moves` that an earlier run has already started. */
  readonly resumed: readonly Move[]
}

export interface RebalanceOptions {
  readonly goal: Goal
  /** A unique id for each run. */
  readonly runId: string
  /** The throttle for moves in bytes per second. It applies separately to what each broker sends and to what it
   *  receives. Infinity means no limit. */
  readonly rate: number
  readonly measureMs: number
  /** For carrying out an earlier preview: used instead of measuring the load and of choosing moves. */
  readonly previewed?: { readonly loads: Loads; readonly planner: (layout: Layout) => readonly Move[] }
  readonly dryRun?: boolean | undefined
  /** Stops the run, and cancels its unfinished moves. */
  readonly signal?: AbortSignal
  readonly onPlan?: (plan: Plan) => void
  /** Called once the goal is known to be reachable. Not called in a dry run. */
  readonly beforeMoves?: () => Promise<void>
  readonly onProgress?: (progress: MoveProgress) => void
}

/** 'taken over' means that another run has started and continues the unfinished moves. */
export type Outcome = 'planned' | 'done' | 'stopped' | 'taken over'

export interface Rebalanced {
  readonly outcome: Outcome
  readonly plan: Plan
  readonly finished: readonly Move[]
  readonly notElected: readonly Move[]
  /** The emptied brokers that stay cordoned. */
  readonly cordoned: readonly BrokerId[]
}

const POLL_MS = 100
const PROGRESS_MS = 1000
/** How long a changed setting may take to become visible on a broker. */
const VISIBLE_MS = 10_000

export async function rebalance(access: ClusterAccess, o: RebalanceOptions): Promise<Rebalanced> {
  const { remote } = access
  // Fails early, before measuring the load, if the user lacks a permission or another tool is moving partitions.
  await ownReassignments(remote)
  const loads = o.previewed?.loads ?? (await measureLoads(access, o.measureMs, o.signal))
  // An unreachable goal fails here, before this run takes over from an earlier run.
  let plan = await planOf(remote, o, loads)
  if (o.dryRun || o.signal?.aborted) {
    o.onPlan?.(plan)
    checkNothingIsLeft(plan, o.goal)
    return { outcome: o.dryRun ? 'planned' : 'stopped', plan, finished: [], notElected: [], cordoned: [] }
  }
  const earlier = await runStateOf(remote)
  await begin(access, o)
  const executions: Execution[] = []
  const leaving = leavingOf(o.goal)
  const end = (drained: readonly BrokerId[]): Promise<number | null> =>
    endRun(remote, { runId: o.runId, running: executions.at(-1)?.running.map(nameOf) ?? [], drained })
  let outcome: Outcome = 'done'
  let cordoned: readonly BrokerId[] = []
  try {
    cordoned = await cordon(remote, leaving)
    // Plans again if the plan may be stale: an earlier run may have started more moves before noticing the takeover,
    // and topics may have been created before the brokers were cordoned.
    if (earlier.runId !== null || cordoned.length > 0) plan = await planOf(remote, o, loads)
    o.onPlan?.(plan)
    await o.beforeMoves?.()
    let rest = plan
    while (rest.moves.length > 0) {
      const execution = new Execution(access, rest.moves, rest.resumed, !isChoice(o.goal, rest.layout))
      executions.push(execution)
      outcome = await execute(access, execution, o)
      if (outcome !== 'done' || (leaving.length === 0 && !execution.hasSkipped)) break
      // A broker that was down could not be cordoned, so it may have received replicas of new topics.
      cordoned = await cordon(remote, leaving)
      rest = await planOf(remote, o, loads)
    }
    if (outcome === 'done') checkNothingIsLeft(rest, o.goal)
  } catch (error) {
    await throwAfter(end([]), error)
  }
  if (outcome === 'done' && (await runStateOf(remote)).runId === null) outcome = 'stopped'
  if (outcome !== 'taken over' && (await end(outcome === 'done' ? leaving : [])) === null) outcome = 'taken over'
  const finished = executions.flatMap(each => each.finished)
  const notElected = executions.flatMap(each => each.notElected)
  return { outcome, plan, finished, notElected, cordoned: outcome === 'done' ? cordoned : [] }
}

async function begin({ remote, clock }: ClusterAccess, { runId, rate }: RebalanceOptions): Promise<void> {
  await beginRun(remote, runId, rate)
  const untilMs = clock.monotonicMs() + VISIBLE_MS
  while ((await runStateOf(remote)).runId !== runId && clock.monotonicMs() < untilMs) await pause(clock, POLL_MS)
}

async function execute({ remote, clock }: ClusterAccess, execution: Execution, o: RebalanceOptions): Promise<Outcome> {
  let reportedMs = Number.NEGATIVE_INFINITY
  for (;;) {
    const { runId, rate, partitions } = await runStateOf(remote)
    if (runId !== null && runId !== o.runId) return 'taken over'
    if (runId === null || o.signal?.aborted) return 'stopped'
    await execution.advance(rate, partitions)
    if (execution.isDone) return 'done'
    if (o.onProgress !== undefined && clock.monotonicMs() - reportedMs >= PROGRESS_MS) {
      o.onProgress(await execution.progress())
      reportedMs = clock.monotonicMs()
    }
    await pause(clock, POLL_MS, o.signal)
  }
}

/** Waits for `ended`, the cleanup of a failed run, and then throws `error`. If the cleanup fails too, the message says
 *  that moves may still be running. */
async function throwAfter(ended: Promise<unknown>, error: unknown): Promise<never> {
  await ended.catch(cause => {
    if (!isFailure(error)) return
    const advice = 'moves may still be running: repeat the command to continue, or add --stop'
    throw new MoldauError(error.code, `${error.message}; ${advice}`, { cause })
  })
  throw error
}

/** Returns the reassignments that an earlier run has started, keyed by `nameOf`. Throws if another tool has started a
 *  reassignment. */
async function ownReassignments(remote: Requests): Promise<ReadonlyMap<string, Reassignment>> {
  // The state is read twice, because a running command may change it at any time.
  const before = await runStateOf(remote)
  const all = await reassignmentsOf(remote)
  const own = [...before.partitions, ...(await runStateOf(remote)).partitions]
  const foreign = all.filter(each => !own.includes(nameOf(each)))
  if (foreign.length === 0) return new Map(all.map(each => [nameOf(each), each]))
  const advice = 'wait until that tool has finished, or cancel its reassignments'
  throw new MoldauError('ERR_REQUEST_FAILED', `another tool is moving ${namesText(foreign)}; ${advice}`)
}

/** Plans as if the reassignments in progress were complete. */
async function planOf(remote: Requests, { goal, previewed }: RebalanceOptions, loads: Loads): Promise<Plan> {
  // While a partition moves, the metadata lists its old and its new replicas together. A move may end or begin during
  // the survey, so the reassignments are read before and after the survey.
  const before = await ownReassignments(remote)
  const { brokers, partitions } = await surveyLayout(remote, loads)
  const begun = new Map([...before, ...(await ownReassignments(remote))])
  const layoutAt = (end: 'from' | 'to'): Layout => ({
    brokers,
    partitions: partitions.map(each => ({ ...each, replicas: begun.get(nameOf(each))?.[end] ?? each.replicas }))
  })
  const planned = (previewed?.planner ?? planMoves)(layoutAt('to'), goal)
  const targets = new Map([...begun.values(), ...planned].map(each => [nameOf(each), each.to]))
  const layout = layoutAt('from')
  // A partition without a leader is not planned again, and its earlier move may wait for ever for a broker that leaves.
  const leaving = leavingOf(goal)
  const moves = layout.partitions.flatMap(each => {
    const to = targets.get(nameOf(each))
    return to === undefined || to.some(id => leaving.includes(id)) ? [] : moveOf(each, to)
  })
  return { layout, moves, resumed: moves.filter(each => begun.has(nameOf(each))) }
}

/** Throws if the plan leaves replicas on a broker that must become empty. */
function checkNothingIsLeft({ layout }: Plan, goal: Goal): void {
  const leaving = leavingOf(goal)
  const left = layout.partitions.filter(each => each.leader < 0 && each.replicas.some(id => leaving.includes(id)))
  if (left.length === 0) return
  const advice = 'start a broker that has their records, or delete their topics, and repeat the command'
  throw new MoldauError(
    'ERR_REQUEST_FAILED',
    `partitions without a leader cannot be moved: ${namesText(left)}; ${advice}`
  )
}
