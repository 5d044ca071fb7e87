// The comparison with other logs and job queues. The peers are no dependencies, so only moldau is measured.
import { fileURLToPath } from 'node:url'
import { test } from 'tap'
import { ROWS } from '../../scripts/bench/durable/rows.ts'
import { SUBJECTS } from '../../scripts/bench/durable/subjects.ts'
import { DURABLE } from '../../scripts/bench/publish/durable.ts'
import { addFigures, type Run } from '../../scripts/bench/runs.ts'
import { longOnly } from '../form.ts'
import { outputOf, UNHOOKED } from '../harness/processes.ts'

const DURABLE_BENCH = [...UNHOOKED, fileURLToPath(new URL('../../scripts/bench.ts', import.meta.url)), 'durable']

test('the published ratio is to the best peer with as many nodes, also where moldau loses', async t => {
  const speeds = [200, 100, 400, 800, 30, 10]
  const run: Run = {}
  for (const [index, { name }] of SUBJECTS.entries()) {
    const speed = speeds[index]!
    for (const row of ROWS) addFigures(run, name, row.name, { perSecond: speed, p50Ms: 400 / speed, p99Ms: 9 })
  }
  const lines = DURABLE.tablesOf([run]).durable!.split('\n')
  t.strictSame(
    lines.filter(each => /send one|from adding/.test(each)),
    [
      '| send one record at a time | 200/s | 100/s | 400/s | - | 0.50× |',
      '| from adding a job to its handler | 2.0 ms, p99 9.0 | 4.0 ms, p99 9.0 | 1.0 ms, p99 9.0 | 0.50 ms, p99 9.0 | 0.25× |',
      '| send one record at a time | 30/s | 10/s | 3.0× |'
    ]
  )
  t.throws(() => DURABLE.tablesOf([{ ...run, redis: {} }]), /no perSecond for redis/)
})

const ON_LINUX = process.platform === 'linux' ? longOnly : { skip: 'the benchmark needs Linux' }

test('a missing peer is named', ON_LINUX, async t => {
  await t.rejects(outputOf([...DURABLE_BENCH, '--subjects', 'moldau,redis']), /redis lacks .*the package bullmq/)
})

test('each kind of row has figures', ON_LINUX, async t => {
  const rows = ['send-bulk', 'read', 'add-one', 'drain-64', 'add-latency-busy']
  const options = '--subjects moldau --seconds 0.02 --rounds 1 --warm 0 --system-network --markdown'.split(' ')
  const output = await outputOf([...DURABLE_BENCH, '--only', rows.join(), ...options])
  t.strictSame(output.match(/(?<=\| )[\d.,]+(\/s| ms)/g)?.length, rows.length)
})
