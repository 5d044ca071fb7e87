// The state of a running balance, drain or replace. It is stored in cluster-wide settings, so a command on any machine
// can stop or continue the run. Brokers read their throttle from these settings (broker/quotas/replication.ts), so the
// operator's own throttle settings are never changed.
import { readList } from '../../../broker/config/settings/setting.ts'
import type { BrokerId } from '../../../protocol/types.ts'
import { ALL_BROKERS, alterList, alterSettings, settingsOf } from '../requests/configs.ts'
import { reassign, reassignmentsOf } from '../requests/reassignments.ts'
import type { Requests } from '../requests/remote.ts'
import { endCordons } from './cordons.ts'
import { nameOf } from './layout.ts'

const RUN = 'moldau.balance.run'
const PARTITIONS = 'moldau.balance.partitions'
const RATE = 'moldau.balance.rate'

export interface RunState {
  /** Null if there is no run. */
  readonly runId: string | null
  /** The partitions that the run may be moving, in the format of `nameOf`. */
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

/** Stores the id of the new run. An earlier run ends when it sees this id. */
export async function beginRun(remote: Requests, runId: string, rate: number): Promise<void> {
  const run = { name: RUN, value: runId }
  if (Number.isFinite(rate)) await alterSettings(remote, ALL_BROKERS, [run, { name: RATE, value: String(rate) }], [])
  else await alterSettings(remote, ALL_BROKERS, [run], [RATE])
}

/** Adds partitions to moldau.balance.partitions. Call this before reassigning them, so that the moves are throttled
 *  from their first byte and can always be cancelled. The list is appended to and not replaced, because two runs change
 *  it while one takes over from the other. */
export async function addPartitions(remote: Requests, names: readonly string[]): Promise<void> {
  await alterList(remote, ALL_BROKERS, PARTITIONS, 'append', names)
}

export async function removePartitions(remote: Requests, names: readonly string[]): Promise<void> {
  await alterList(remote, ALL_BROKERS, PARTITIONS, 'subtract', names)
}

interface Ending {
  readonly runId: string | null
  /** The moves of these partitions are cancelled too, even if they are not in moldau.balance.partitions. This is needed
   *  because `--stop` on another machine may already have cleared the stored list. */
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

/** Stops a run that another process has started, even if that process has died. Returns the number of cancelled moves,
 *  or null if there is no run. Without a run, the listed moves are the controller's, which would begin them again, and
 *  the rate is the operator's. Both stay. */
export async function stopRun(remote: Requests): Promise<number | null> {
  const { runId } = await runStateOf(remote)
  if (runId !== null) return (await endRun(remote, { runId })) ?? (await stopRun(remote))
  await endCordons(remote, [])
  return null
}

/** The number of partitions to which the controller is adding replicas by itself. */
export async function growingPartitions(remote: Requests): Promise<number> {
  const { runId, partitions } = await runStateOf(remote)
  if (runId !== null || partitions.length === 0) return 0
  return (await reassignmentsOf(remote)).filter(each => partitions.includes(nameOf(each))).length
}
