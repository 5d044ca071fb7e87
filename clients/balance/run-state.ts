// The state of a running balance, drain or replace. It consists of cluster-wide settings, so any machine can stop
// or continue the run. Brokers throttle by these settings (broker/quotas/replication.ts), and the throttle settings of
// the operator are never changed.
import { readList } from '../../broker/config/setting.ts'
import type { BrokerId } from '../../protocol/types.ts'
import { ALL_BROKERS, alterList, alterSettings, settingsOf } from '../remote/configs.ts'
import { reassign, reassignmentsOf } from '../remote/reassignments.ts'
import type { Requests } from '../remote/remote.ts'
import { endCordons } from './cordons.ts'
import { nameOf } from './layout.ts'

const RUN = 'moldau.balance.run'
const PARTITIONS = 'moldau.balance.partitions'
const RATE = 'moldau.balance.rate'

export interface RunState {
  /** Null if there is no run. */
  readonly runId: string | null
  /** The partitions that the run may be moving, by `nameOf`. */
  readonly partitions: readonly string[]
  readonly rate: number
}

export async function runStateOf(remote: Requests): Promise<RunState> {
  const [settings = []] = await settingsOf(remote, [ALL_BROKERS], [RUN, PARTITIONS, RATE])
  const textOf = (name: string): string | null => settings.find(each => each.name === name)?.value ?? null
  return {
    runId: textOf(RUN),
    partitions: readList(textOf(PARTITIONS) ?? ''),
    rate: Number(textOf(RATE) ?? Number.POSITIVE_INFINITY)
  }
}

/** An earlier run ends when it sees the new id. */
export async function beginRun(remote: Requests, runId: string, rate: number): Promise<void> {
  const run = { name: RUN, value: runId }
  if (Number.isFinite(rate)) await alterSettings(remote, ALL_BROKERS, [run, { name: RATE, value: String(rate) }], [])
  else await alterSettings(remote, ALL_BROKERS, [run], [RATE])
}

/** Must precede the reassignments, so that they are throttled from their first byte and can always be cancelled. The
 *  list is not replaced, because two runs change it during a takeover. */
export async function addPartitions(remote: Requests, names: readonly string[]): Promise<void> {
  await alterList(remote, ALL_BROKERS, PARTITIONS, 'append', names)
}

export async function removePartitions(remote: Requests, names: readonly string[]): Promise<void> {
  await alterList(remote, ALL_BROKERS, PARTITIONS, 'subtract', names)
}

interface Ending {
  readonly runId: string | null
  /** Partitions to cancel besides the stored ones, which a stop from another machine may have removed. */
  readonly running?: readonly string[]
  /** The brokers that stay cordoned. */
  readonly drained?: readonly BrokerId[]
}

/** Cancels the unfinished moves, and removes the state. Returns the number of cancelled moves, or null if the state
 *  belongs to another run. */
export async function endRun(remote: Requests, { runId, running = [], drained = [] }: Ending): Promise<number | null> {
  const isOfAnother = (state: RunState): boolean => state.runId !== null && state.runId !== runId
  const all = await reassignmentsOf(remote)
  const state = await runStateOf(remote)
  if (isOfAnother(state)) return null
  const own = new Set([...state.partitions, ...running])
  const cancelled = all.filter(each => own.has(nameOf(each))).map(each => ({ ...each, to: null }))
  await reassign(remote, cancelled)
  await endCordons(remote, drained)
  if (isOfAnother(await runStateOf(remote))) return null
  await alterSettings(remote, ALL_BROKERS, [], [RUN, PARTITIONS, RATE])
  return cancelled.length
}

/** Stops the run of another process, even a dead one. Returns the number of cancelled moves, or null without a run. */
export async function stopRun(remote: Requests): Promise<number | null> {
  const { runId, partitions } = await runStateOf(remote)
  if (runId !== null || partitions.length > 0) return (await endRun(remote, { runId })) ?? (await stopRun(remote))
  await endCordons(remote, [])
  return null
}
