// The state of a running balance, drain or replace. It consists of three cluster-wide settings, so any machine can stop
// or continue the run. Brokers throttle by these settings (broker/quotas/replication.ts), and the throttle settings of
// the operator are never changed.
import { readList } from '../../broker/config/setting.ts'
import type { TopicPartition } from '../../protocol/types.ts'
import { alterSettings, type Resource, settingsOf } from '../remote/configs.ts'
import { reassign, reassignmentsOf } from '../remote/reassignments.ts'
import type { Requests } from '../remote/remote.ts'
import { nameOf } from './layout.ts'

const ALL_BROKERS: Resource = { type: 'broker', name: '' }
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

/** Must precede the reassignments, so that they are throttled from their first byte and can always be cancelled. */
export async function storePartitions(remote: Requests, partitions: readonly TopicPartition[]): Promise<void> {
  await alterSettings(remote, ALL_BROKERS, [{ name: PARTITIONS, value: partitions.map(nameOf).join(',') }], [])
}

/** Cancels the unfinished moves of these partitions, and removes the state. Returns the number of cancelled moves. */
export async function endRun(remote: Requests, partitions: readonly string[]): Promise<number> {
  const unfinished = (await reassignmentsOf(remote)).filter(each => partitions.includes(nameOf(each)))
  await reassign(
    remote,
    unfinished.map(each => ({ ...each, to: null }))
  )
  await alterSettings(remote, ALL_BROKERS, [], [RUN, PARTITIONS, RATE])
  return unfinished.length
}

/** Stops the run of another process, even a dead one. Returns the number of cancelled moves, or null without a run. */
export async function stopRun(remote: Requests): Promise<number | null> {
  const { runId, partitions } = await runStateOf(remote)
  return runId === null && partitions.length === 0 ? null : await endRun(remote, partitions)
}
