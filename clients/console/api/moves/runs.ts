// The balance or drain that one caller has begun last.
import { randomUUID } from 'node:crypto'
import { systemClock as clock } from '../../../../broker/runtime/clock.ts'
import { isFailure } from '../../../../protocol/failure.ts'
import type { MoveProgress } from '../../../operations/balance/execution.ts'
import { bytesToCopy, type Goal, leavingOf, type Move, nameOf, namesText } from '../../../operations/balance/layout.ts'
import { type Plan, type Rebalanced, rebalance } from '../../../operations/balance/run.ts'
import { runStateOf } from '../../../operations/balance/run-state.ts'
import { changedSincePreview } from '../../../operations/claims.ts'
import type { Remote } from '../../../operations/requests/remote.ts'
import type { MoveRun } from '../../contract/cluster.ts'
import type { Previews } from '../previews.ts'
import { remainingMoves } from './previewed.ts'

export interface Preview {
  readonly id: string
  readonly goal: Goal
  readonly rate: number
  readonly plan: Plan
  /** The run that was in progress during the preview, and that this one would take over. */
  readonly earlierRunId: string | null
}

const MEASURE_MS = 2000

export class MoveRuns {
  latest: { readonly beganMs: number; view: MoveRun } | null = null
  readonly #previews: Previews
  #running = 0

  constructor(previews: Previews) {
    this.#previews = previews
  }

  get isBusy(): boolean {
    return this.#running > 0
  }

  async preview(remote: Remote, goal: Goal, rate: number): Promise<Preview> {
    const { runId: earlierRunId } = await runStateOf(remote)
    const options = { goal, runId: randomUUID(), rate, measureMs: MEASURE_MS, dryRun: true }
    const { plan } = await rebalance({ remote, clock }, options)
    const preview = { goal, rate, plan, earlierRunId }
    return { ...preview, id: this.#previews.add('moves', preview) }
  }

  /** Resolves when the moves begin, and rejects if they cannot. The run closes `remote` at its end. */
  async begin(remote: Remote, id: string): Promise<MoveRun> {
    return await new Promise((resolve, reject) => {
      this.#running++
      this.#run(remote, id, resolve)
        .catch(reject)
        .finally(() => {
          this.#running--
          remote.close()
        })
    })
  }

  async #run(remote: Remote, id: string, begun: (view: MoveRun) => void): Promise<void> {
    const { goal, rate, plan, earlierRunId } = this.#previews.take<Omit<Preview, 'id'>>(id, 'moves')
    if ((await runStateOf(remote)).runId !== earlierRunId) throw changedSincePreview('another run has begun or ended')
    const run = { beganMs: clock.monotonicMs(), view: firstView(goal, plan.moves) }
    try {
      const result = await rebalance(
        { remote, clock },
        {
          goal,
          runId: id,
          rate,
          measureMs: 0,
          previewed: {
            loads: new Map(plan.moves.map(each => [nameOf(each), { load: 0, bytesIn: each.bytesIn }])),
            planner: layout => remainingMoves(layout, goal, plan.moves)
          },
          beforeMoves: async () => {
            this.latest = run
            begun(run.view)
          },
          onProgress: progress => {
            run.view = { ...run.view, ...progressOf(progress) }
          }
        }
      )
      run.view = { ...run.view, ...endOf(result) }
    } catch (error) {
      run.view = {
        ...run.view,
        state: 'failed',
        notes: [isFailure(error) ? error.message : `unexpected error: ${error}`]
      }
      throw error
    }
  }
}

function firstView(goal: Goal, moves: readonly Move[]): MoveRun {
  const totals = { moves: moves.length, finishedMoves: 0, bytes: bytesToCopy(moves), copiedBytes: 0 }
  return { drain: [...leavingOf(goal)], state: 'running', notes: [], ...totals }
}

function progressOf({ missing, ...totals }: MoveProgress): Partial<MoveRun> {
  return {
    ...totals,
    notes: missing.map(id => `waiting for broker ${id}, which does not respond; start it, or drain it too`)
  }
}

function endOf({ outcome, finished, notElected, cordoned }: Rebalanced): Partial<MoveRun> {
  const notes = cordoned.map(id => `broker ${id} gets no new replicas until you uncordon it on its page`)
  if (notElected.length > 0) notes.push(`the planned leaders of ${namesText(notElected)} could not be elected`)
  const state = outcome === 'planned' ? 'done' : outcome
  return { state, notes, finishedMoves: finished.length, copiedBytes: bytesToCopy(finished) }
}
