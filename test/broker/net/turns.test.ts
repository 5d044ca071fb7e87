// Connections are served in turn: greedy clients and expensive requests do not fill a turn of the event loop.

import { test } from 'tap'
import { AcceptBursts } from '../../../broker/net/accept-bursts.ts'
import { Handshakes, PATIENT_MS } from '../../../broker/net/handshakes.ts'
import { GREEDY_ALONE, GREEDY_REQUESTS, GreedyWork, USUAL_IN_FLIGHT } from '../../../broker/net/turn-work.ts'
import { systemClock } from '../../../broker/runtime/clock.ts'
import { metadata } from '../../../protocol/messages/metadata.ts'
import { TestClock } from '../../harness/clock.ts'
import { until } from '../../harness/waiting.ts'
import { frame, open, readUntil, serve } from './connection-fixture.ts'

const METADATA = `\0${String.fromCharCode(metadata.key)}`

/** Counts events for each turn of the event loop. */
function turnCounter() {
  const counts = [0]
  let isStopped = false
  const next = (): void => {
    counts.push(0)
    if (!isStopped) setImmediate(next)
  }
  setImmediate(next)
  return {
    count: () => counts.push((counts.pop() as number) + 1),
    most(): number {
      isStopped = true
      return Math.max(...counts)
    }
  }
}

test('connections with many requests in progress get only a few more in each turn', async t => {
  const turns = turnCounter()
  let taken = 0
  const { listeners, port } = await serve(() => {
    taken++
    turns.count()
    return new Promise(() => {})
  })
  const sockets = await Promise.all([open(port), open(port)])
  for (const each of sockets) each.write(Buffer.concat(Array(200).fill(frame('produce'))))
  await until(() => taken === 400, 'all requests')
  const most = turns.most()
  t.ok(most <= 2 * (USUAL_IN_FLIGHT + GREEDY_REQUESTS + 2), `${most} requests in a turn`)
  for (const each of sockets) each.resetAndDestroy()
  await listeners.close()
})

test('greedy connections are limited only while another client is active', async t => {
  const work = new GreedyWork(systemClock, new AcceptBursts(systemClock))
  const goesOn = Array.from({ length: GREEDY_ALONE }, () => work.took(true))
  t.strictSame(goesOn.slice(-2), [false, true])
  t.strictSame([work.took(false), work.took(true)], [true, false])
})

test('large descriptions are built one in each turn, and a new client does not wait for all of them', async t => {
  const turns = turnCounter()
  const large = Buffer.alloc(200_000)
  const order: string[] = []
  const { listeners, port } = await serve(async request => {
    const who = String(request).slice(2)
    order.push(who)
    if (who === 'crowd') turns.count()
    return [who === 'crowd' ? large : Buffer.from('ok')]
  })
  const late = await open(port)
  const crowd = await Promise.all(Array.from({ length: 50 }, () => open(port)))
  await until(() => listeners.connections.size === 51, 'all connections')
  for (const each of crowd) each.resume().write(Buffer.concat(Array(3).fill(frame(`${METADATA}crowd`))))
  await until(() => order.length > 0, 'the first request')
  late.write(frame(`${METADATA}late`))
  await readUntil(late, 2)
  await until(() => order.length === 151, 'all requests')
  t.ok(order.indexOf('late') < 10, `the new client was number ${order.indexOf('late')}`)
  t.ok(turns.most() <= 2)
  for (const each of [late, ...crowd]) each.destroy()
  await listeners.close()
})

test('while connections arrive in every turn, most turns leave out postponed work', async t => {
  const clock = new TestClock()
  const bursts = new AcceptBursts(clock)
  const working: number[] = []
  for (let turn = 1; turn <= 72; turn++) {
    if (turn <= 70) bursts.accepted()
    clock.endTurn()
    if (!bursts.isHurried) working.push(turn)
  }
  t.strictSame([working, clock.endTurn()], [[1, 2, 3, 32, 64, 71, 72], 0])
})

for (const [what, waitedMs, node, gone, expected] of [
  ['the newest go first', 0, -1, -1, [3, 4, 1, 2, 0]],
  ['a patient client has a turn too', PATIENT_MS, -1, -1, [0, 4, 1, 3, 2]],
  ['a node goes before all', PATIENT_MS, 2, -1, [2, 4, 0, 3, 1]],
  ['a client that has left takes no turn', PATIENT_MS, -1, 0, [0, 1, 4, 2, 3]]
] as const) {
  test(`TLS handshakes: ${what}`, async t => {
    let nowMs = 0
    const bursts = { isHurried: true }
    const handshakes = new Handshakes({ ...systemClock, monotonicMs: () => nowMs }, bursts)
    const order: number[] = []
    const turns = [0, 1, 2, 3, 4].map(index =>
      handshakes.turn({ destroyed: index === gone }, index === node).then(() => order.push(index))
    )
    await new Promise(setImmediate)
    t.strictSame(order, [], 'new connections are accepted first')
    bursts.isHurried = false
    nowMs = waitedMs
    await Promise.all(turns)
    t.strictSame(order, expected)
  })
}

test('responses that wait behind an unanswered request count as memory, and stop further requests', async t => {
  const large = Buffer.alloc(2 ** 20)
  const { listeners, port, budget } = await serve(request =>
    String(request) === 'wait' ? new Promise(() => {}) : [large]
  )
  const socket = await open(port)
  socket.write(Buffer.concat([frame('wait'), ...Array(50).fill(frame('large'))]))
  await until(() => budget.answers.consumer.usedBytes > 0, 'the first response')
  for (let turn = 0; turn < 100; turn++) await new Promise(setImmediate)
  t.equal(budget.answers.consumer.usedBytes, 4 * large.length)
  socket.resetAndDestroy()
  await listeners.close()
})
