// The calculations and the output of the benchmark with half-broken nodes.
import { createSocket } from 'node:dgram'
import { Resolver } from 'node:dns/promises'
import { once } from 'node:events'
import { test } from 'tap'
import { Acknowledgements } from '../../scripts/bench/half-broken/acknowledgements.ts'
import { answerTo } from '../../scripts/bench/half-broken/name-servers.ts'
import { isWrong, type Result, tableOf } from '../../scripts/bench/half-broken/results.ts'

test('a partition that never returns counts until the end, and a record that its partition lacks is lost', async t => {
  const all = new Acknowledgements(2)
  for (const atMs of [50, 150, 450, 950]) all.add(0, { value: `${atMs}`, sentMs: atMs - 10, atMs })
  for (const atMs of [50, 200]) all.add(1, { value: `${atMs}`, sentMs: atMs - 40, atMs })
  t.strictSame([all.longestGapMs(100, 1000), all.longestGapMs(100, 460), all.longestGapMs(160, 190)], [800, 300, 30])
  t.strictSame([Math.round(all.p99Ms(100, 1000) ?? 0), all.p99Ms(300, 1000)], [40, null])
  t.strictSame([all.allTakeWritesSince(150), all.allTakeWritesSince(170)], [true, false])
  t.equal(all.lostIn([new Set(['50', '150', '450', '950', '200']), new Set(['50'])]), 1)
})

test('the table names skipped scenes, and only a failure or a loss is wrong', async t => {
  const times = { promptGapMs: 32_000, kafkajsGapMs: 54_000, p99BeforeMs: 4, p99AfterMs: null }
  const slow = { scene: 'frozen', subject: 'moldau', struck: [2], ...times, leaderMoves: 2, acknowledged: 9, lost: 0 }
  const played: Result = { ...slow, doctor: 'problem broker 2', notes: ['a note'] }
  const skipped: Result = { scene: 'hung-disk', subject: 'kafka', skipped: 'no compiler' }
  t.strictSame(tableOf([played, skipped], true).split('\n').slice(2), [
    '| frozen | moldau | 2 | 32.0 | 54.0 | 4 | no writes | 2 | 0 of 9 | problem broker 2 |',
    '| hung-disk | kafka | - | - | - | - | - | - | - | skipped: no compiler |',
    '',
    'frozen, moldau: a note'
  ])
  const failed: Result = { scene: 'frozen', subject: 'kafka', failed: 'no start' }
  t.strictSame([played, skipped, { ...played, lost: 1 }, failed].map(isWrong), [false, false, true, true])
})

test('a resolver understands the name server', async t => {
  const addresses = new Map([['kafka-1.test', '10.77.1.1']])
  const server = createSocket('udp4', (query, from) => server.send(answerTo(query, addresses), from.port, from.address))
  await once(server.bind(0, '127.0.0.1'), 'listening')
  t.teardown(() => void server.close())
  const resolver = new Resolver()
  resolver.setServers([`127.0.0.1:${server.address().port}`])
  t.strictSame(await resolver.resolve4('kafka-1.test'), ['10.77.1.1'])
  await t.rejects(resolver.resolve6('kafka-1.test'), { code: 'ENODATA' })
  await t.rejects(resolver.resolve4('kafka-2.test'), { code: 'ENOTFOUND' })
})
