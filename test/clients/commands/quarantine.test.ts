// moldau quarantine, on files that the test puts into the log directory of a running broker.
import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { test } from 'tap'
import { buildMarker } from '../../../protocol/cluster/marker.ts'
import { describeCluster } from '../../../protocol/messages/describe-cluster.ts'
import { setBaseOffset } from '../../../protocol/records/batch.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { shows } from '../../harness/shows.ts'
import { brokerWith, run } from './command-process.ts'

const SEGMENT = '00000000000000000000.log'
const HEX = 'a'.repeat(32)
const CUT = 'orders-0.cut000001-stray'
const KEPT = `orders-0.kept${HEX}-stray`
const JOURNAL = 'a.1.set-aside'
const TRANSACTION = { producerId: 7, producerEpoch: 0, baseSequence: 0, transactional: true }

const batchOf = (value: string, header = {}) =>
  buildBatch({ ...header, records: [{ timestamp: Date.now(), key: Buffer.from([255]), value: Buffer.from(value) }] })
const markerOf = (commits: boolean) => buildMarker({ ...TRANSACTION, commits, coordinatorEpoch: 0 }, 0)

test('quarantined records are listed, exported and removed', async t => {
  const { broker, remote } = await brokerWith(t, { orders: 1 })
  const directory = broker.dataDirectory
  const quarantine = (words: string) => run(broker, ['quarantine', ...words.split(' ')])
  const batches = [
    batchOf('first'),
    batchOf('wrong length').fill(255, 8, 12),
    batchOf('aborted', TRANSACTION),
    markerOf(false),
    batchOf('committed', TRANSACTION),
    markerOf(true),
    batchOf('open', TRANSACTION)
  ]
  for (const [offset, batch] of batches.entries()) setBaseOffset(batch, 0, offset)
  const put = (...names: string[]): void => {
    const file = join(directory, ...names)
    mkdirSync(dirname(file), { recursive: true })
    writeFileSync(file, Buffer.concat(batches))
  }
  for (const name of [CUT, 'orders-0.cut000002-stray', `gone-0.${HEX}-stray`, KEPT]) put(name, SEGMENT)

  const exported = await quarantine('export orders:0')
  shows(t, exported, { code: 1, err: /corrupt bytes at position 74.*1 record of transactions/s })
  const records = exported.out
    .trim()
    .split('\n')
    .map(line => JSON.parse(line))
  shows(t, records, [{ value: 'first', key: { base64: '/w==' } }, { value: 'committed' }])
  shows(t, await run(broker, ['produce', '--json', '--same-partitions'], exported.out), { code: 0, err: /^2 records/ })

  put(JOURNAL)
  put('orders-0', `${SEGMENT}.1.set-aside`)
  const kinds = ['journal', 'replica', 'fragment', 'truncated', 'truncated']
  shows(
    t,
    JSON.parse((await quarantine('list -o json')).out),
    kinds.map(kind => ({ kind }))
  )
  t.match((await run(broker, ['doctor'])).out, /broker \d+ keeps 1 unused log \(\*-stray\)/)
  shows(t, await quarantine('export orders'), { out: '', err: /choose one with --kind/ })

  const others = ['', 'orders-0', `orders-0/${SEGMENT}`, KEPT, `${CUT}/../orders-0`, 'meta.properties']
  const refused = [
    ...others.map(name => ({ action: 'remove', name }) as const),
    { action: 'remove', name: CUT, directory: join(directory, 'orders-0') },
    { action: 'read', name: CUT, file: '../meta.properties' },
    { action: 'read', name: JOURNAL }
  ] as const
  for (const request of refused) {
    const response = await remote.any(describeCluster, { quarantineRequest: [{ directory, ...request }] })
    t.equal(response.quarantineResponse[0]?.failures.length, 1, JSON.stringify(request))
  }
  shows(t, await quarantine('remove'), { out: '', err: /--all/ })
  shows(t, await quarantine('remove --all --dry-run'), { code: 0, out: /^(would remove .*\n){5}$/ })
  shows(t, await quarantine('remove --all'), { code: 0, out: /^(removed .*\n){5}$/ })
  t.strictSame(
    [CUT, JOURNAL, ...others].filter(name => existsSync(join(directory, name))),
    others
  )
})
