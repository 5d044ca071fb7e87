// Measures one round of a stage. Reads how much CPU time, memory and disk the brokers have used, at the beginning and at
// the end.
import { accountsOf, forgetPeaks } from '../accounts.ts'
import { Histogram } from '../histogram.ts'
import type { Measured, Scene, Stage } from '../workload.ts'
import { lookAtTurns, turnMs } from './turns.ts'

/** Placeholders for the rows that start and end brokers, which do not measure these values. */
export const NOT_MEASURED = {
  p50Ms: Number.NaN,
  p99Ms: Number.NaN,
  p999Ms: Number.NaN,
  maxMs: Number.NaN,
  cpuSeconds: Number.NaN,
  loadCpuSeconds: Number.NaN,
  residentMegabytes: Number.NaN,
  peakMegabytes: Number.NaN,
  writtenBytes: Number.NaN
}

export async function measured(
  stage: Stage,
  { pids, metricsUrl }: Pick<Scene, 'pids' | 'metricsUrl'>,
  seconds: number
): Promise<Measured> {
  const turnsBefore = await lookAtTurns(metricsUrl)
  forgetPeaks(pids)
  const before = accountsOf(pids)
  const ownBefore = process.cpuUsage()
  const { latency, extra = {}, ...outcome } = await stage.measure(seconds)
  const own = process.cpuUsage(ownBefore)
  const after = accountsOf(pids)
  const turns = await lookAtTurns(metricsUrl)
  const ofTurns = {
    turnP99Ms: turnMs(turnsBefore, turns, 0.99),
    turnMaxMs: turnMs(turnsBefore, turns, 1)
  }
  return {
    ...outcome,
    ...(latency ?? new Histogram()).quantiles(),
    extra: { ...ofTurns, ...extra },
    cpuSeconds: after.cpuSeconds - before.cpuSeconds,
    loadCpuSeconds: (own.user + own.system) / 1e6,
    residentMegabytes: after.residentMegabytes,
    peakMegabytes: after.peakMegabytes,
    writtenBytes: after.writtenBytes - before.writtenBytes
  }
}
