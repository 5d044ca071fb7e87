// Tests when a broker counts as busy, and that V8 accepts the flag.
import { spawnSync } from 'node:child_process'
import { test } from 'tap'
import { whenBusy } from '../../../broker/runtime/early-optimization.ts'
import { TestClock } from '../../harness/clock.ts'

test('a broker is busy after one short time with many requests, not after many requests in a long time', t => {
  const clock = new TestClock()
  let requests = 1_000_000
  let calls = 0
  whenBusy(
    clock,
    () => requests,
    () => calls++
  )
  const callsAfter = (count: number): number => {
    requests += count
    clock.advance(500)
    return calls
  }
  t.strictSame([100, 100, 100, 0, 200, 200].map(callsAfter), [0, 0, 0, 0, 1, 1])
  t.end()
})

test('V8 has no complaint about the flag', t => {
  const module = new URL('../../../broker/runtime/early-optimization.js', import.meta.url)
  const program = `import { optimizeEarly } from '${module}'; optimizeEarly()`
  const { status, stderr } = spawnSync(process.execPath, ['--input-type=module', '-e', program], { encoding: 'utf8' })
  t.strictSame({ status, stderr }, { status: 0, stderr: '' })
  t.end()
})
