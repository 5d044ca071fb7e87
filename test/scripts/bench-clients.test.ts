// What the benchmark of Node.js clients counts, and its table.
import { test } from 'tap'
import type { Library } from '../../scripts/bench/node-clients/library.ts'
import { Meter } from '../../scripts/bench/node-clients/meter.ts'
import { tableOf } from '../../scripts/bench/node-clients/results.ts'
import { ROWS, VALUE_BYTES } from '../../scripts/bench/node-clients/rows.ts'
import { reading } from '../../scripts/bench/node-clients/workloads.ts'
import { needsLinux } from '../systems.ts'

test(
  'a median is compared with that of stock kafkajs in the same row, unless that has failed',
  needsLinux('/proc'),
  async t => {
    const resultOf = (row: number, client: string, rates: number[]) => ({
      row: ROWS[row]!,
      client,
      cluster: 'moldau',
      rounds: rates.map(perSecond => ({ ...new Meter([]).round(), perSecond }))
    })
    const results = [
      resultOf(0, 'other', [900, 300, 200]),
      resultOf(0, 'kafkajs', [100]),
      resultOf(1, 'other', [500]),
      { ...resultOf(1, 'kafkajs', [100]), failure: 'a crash' }
    ]
    const lines = tableOf(results, false).split('\n').slice(1)
    t.strictSame(
      lines.map(line => line.split(/ {2,}/).slice(1, 5)),
      [
        ['other', '300 records', '200 to 900', '3.00'],
        ['kafkajs', '100 records', '-', '1.00'],
        ['other', '500 records', '-', '-']
      ]
    )
  }
)

test('a wrong record in a backlog fails the round', async t => {
  const library: Library = {
    producer: () => Promise.reject(new Error('not used')),
    async consumer({ onRecord }) {
      for (const bytes of [VALUE_BYTES, 0, 1]) onRecord({ key: Buffer.from('key'), value: Buffer.alloc(bytes) })
      return { assignedPartitions: () => 1, close: async () => {} }
    }
  }
  const workload = reading(library, ROWS.find(row => row.kind === 'read')!, 3)
  await t.rejects(workload(new Meter([]), 0.001), /2 records differ/)
})
