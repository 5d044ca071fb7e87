// Runs the benchmark of distant brokers with a short link.
import { fileURLToPath } from 'node:url'
import { test } from 'tap'
import { longOnly } from '../form.ts'
import { outputOf, UNHOOKED } from '../harness/processes.ts'

const BENCH = fileURLToPath(new URL('../../scripts/bench.ts', import.meta.url))

test('each kind of row has a figure for the clients that support it', longOnly, async t => {
  const shared = ['busy-send', 'first-message']
  const own = [
    'replay-1',
    'queue-busy-add',
    'queue-work-1',
    'command-produce-1',
    'command-consume-1',
    'command-replay-1'
  ]
  const options = ['--clients', 'kafkajs,moldau/kafkajs', '--trip-ms', '4', '--tls', '--limit', '100', '--markdown']
  const output = await outputOf([...UNHOOKED, BENCH, 'distance', '--only', [...shared, ...own].join(','), ...options])
  const rows = output.split('\n').filter(line => line.startsWith('| '))
  t.strictSame(
    rows.map(line => line.replaceAll(/\d+\.\d+/g, 'N')),
    [
      '| row | kafkajs | moldau/kafkajs |',
      ...shared.map(name => `| ${name} | N | N |`),
      ...own.map(name => `| ${name} | - | N |`)
    ]
  )
})
