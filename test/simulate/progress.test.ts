// What `moldau sim` shows during a run and after it.
import { test } from 'tap'
import { RunProgress } from '../../clients/simulate/progress.ts'
import { simulate } from '../../clients/simulate/run.ts'
import { countFaults, inFull, noStatistics } from '../../clients/simulate/world/statistics.ts'

function reported(isTTY: boolean, timesMs: readonly number[]): readonly string[] {
  const written: string[] = []
  let nowMs = 0
  const progress = new RunProgress(
    { isTTY, write: text => written.push(text.replace(/ simulated.*/, '')) },
    () => nowMs
  )
  for (nowMs of timesMs) progress.report(7, nowMs, 60_000)
  progress.clear()
  return written
}

test('a terminal gets one line that is rewritten, and a log a line now and then', async t => {
  const clear = '\r\u001b[K'
  t.strictSame(reported(true, [0, 100, 1000]), [`${clear}seed 7: 0 of 60`, `${clear}seed 7: 1 of 60`, clear])
  t.strictSame(reported(false, [0, 2000, 3000, 12_000]), ['seed 7: 2 of 60\n', 'seed 7: 12 of 60\n'])
})

test('reports of the time leave the trace of a seed as it is', async t => {
  const options = { seed: 7, ms: 2000, brokers: 1, kinds: [], clients: [] }
  const times: number[] = []
  const watched = await simulate({ ...options, onTime: ms => times.push(ms) })
  t.strictSame(times.slice(0, 3).map(Math.round), [0, 500, 1000])
  t.equal(watched.traceHash, (await simulate(options)).traceHash)
})

test('the statistics of a run omit what did not happen', async t => {
  const statistics = { ...noStatistics(), runs: 1 }
  countFaults(statistics, [
    { kind: 'kill', node: 0, fromMs: 0, toMs: 1 },
    { kind: 'cut', node: 1, fromMs: 5, toMs: 6 }
  ])
  t.strictSame(inFull(statistics).split('\n').slice(1), ['2 faults:', '  kill       1', '  cut        1'])
})
