// Tests a connection on a real socket. Responses come in the order of the requests. The broker stops reading if the
// client does not read. The number of connections is limited, and idle ones are closed.
import { connect } from 'node:net'
import { test } from 'tap'
import { DeferredRequest } from '../../../broker/net/slot.ts'
import { systemClock } from '../../../broker/runtime/clock.ts'
import { Holds } from '../../../protocol/memory-pool.ts'
import { until } from '../../harness/waiting.ts'
import { closed, frame, open, readUntil, serve } from './connection-fixture.ts'

test('the responses on a connection are sent in the order of the requests', async t => {
  const release = new Map<string, () => void>()
  const { listeners, port } = await serve(request => {
    const text = String(request)
    if (text === 'c') return [Buffer.from('c')]
    return new Promise(resolve => release.set(text, () => resolve([Buffer.from(text)])))
  })
  const socket = await open(port)
  const answer = readUntil(socket, 3)
  socket.write(Buffer.concat([frame('a'), frame('b'), frame('c')]))
  await until(() => release.size >= 2)
  release.get('b')?.()
  await new Promise(setImmediate)
  release.get('a')?.()
  t.equal(await answer, 'abc')
  socket.destroy()
  await listeners.close()
})

test('a request without a response does not change the order of the other responses', async t => {
  const { listeners, port } = await serve(request => (String(request) === 'none' ? null : [request]))
  const socket = await open(port)
  const answer = readUntil(socket, 2)
  socket.write(Buffer.concat([frame('none'), frame('x'), frame('none'), frame('y')]))
  t.equal(await answer, 'xy')
  socket.destroy()
  await listeners.close()
})

test('the broker stops reading from a client that does not read its responses, and serves other clients', async t => {
  let taken = 0
  const big = Buffer.alloc(1024 * 1024, 'x')
  const { listeners, port } = await serve(request => {
    if (String(request) === 'ping') return [Buffer.from('pong')]
    taken++
    return [big]
  })
  const slow = await open(port)
  slow.pause()
  slow.write(Buffer.concat(Array.from({ length: 500 }, () => frame('big'))))
  const other = await open(port)
  for (let round = 0; round < 20; round++) {
    const answer = readUntil(other, 4)
    other.write(frame('ping'))
    t.match(await answer, /pong/)
  }
  t.ok(taken < 100, `only ${taken} of 500 requests were read from the client that does not read responses`)
  const all = readUntil(slow, 500 * big.length)
  slow.resume()
  t.equal((await all).length, 500 * big.length, 'the client gets all responses once it reads')
  slow.destroy()
  other.destroy()
  await listeners.close()
})

test('a connection with an invalid frame is closed after the responses to earlier requests', async t => {
  const { listeners, port } = await serve(request => [request])
  const bad = await open(port)
  const good = await open(port)
  const answer = readUntil(bad, 2)
  const end = closed(bad)
  bad.write(Buffer.concat([frame('ok'), Buffer.from('GET / HTTP/1.1\r\n\r\n')]))
  t.equal(await answer, 'ok')
  await end
  const other = readUntil(good, 4)
  good.write(frame('here'))
  t.equal(await other, 'here')
  good.destroy()
  await listeners.close()
})

test('a connection is refused if it exceeds the total connection limit or the limit for its address', async t => {
  for (const limits of [{ connections: 1 }, { sockets: 1 }, { perIp: 1 }]) {
    const { listeners, port } = await serve(request => [request], limits)
    const first = await open(port)
    const answer = readUntil(first, 1)
    first.write(frame('a'))
    await answer
    await closed(await open(port))
    first.destroy()
    await closed(first)
    await until(() => listeners.connections.size === 0)
    const next = await open(port)
    const second = readUntil(next, 1)
    next.write(frame('b'))
    t.equal(await second, 'b', 'a closed connection does not count towards the limit')
    next.destroy()
    await listeners.close()
  }
})

test('refused connections are logged together in one line', async t => {
  const lines: object[] = []
  let nowMs = 0
  const clock = { ...systemClock, monotonicMs: () => nowMs }
  const logger = { warn: (data: object) => lines.push(data) }
  const { listeners, port } = await serve(() => null, { sockets: 0 }, clock, logger)
  const refuse = async (count: number) => {
    for (let i = 0; i < count; i++) await closed(await open(port))
  }
  await refuse(5)
  nowMs += 10_000
  await refuse(2)
  const line = { address: '127.0.0.1', limit: 'open files (ulimit -n)' }
  t.strictSame(lines, [
    { ...line, refused: 1 },
    { ...line, refused: 5 }
  ])
  await listeners.close()
})

test('an idle connection is closed, and one with a request in progress stays open', async t => {
  const { listeners, port } = await serve(request => (String(request) === 'wait' ? new Promise(() => {}) : [request]), {
    idleMs: 60
  })
  const idle = await open(port)
  const waiting = await open(port)
  waiting.write(frame('wait'))
  await closed(idle)
  t.notOk(waiting.destroyed)
  waiting.resetAndDestroy()
  await listeners.close()
})

test('a client that has closed its sending side still gets its response', async t => {
  const { listeners, port } = await serve(request => new Promise(resolve => setImmediate(() => resolve([request]))))
  const socket = connect({ port, host: '127.0.0.1', allowHalfOpen: true })
  const answer = readUntil(socket, 4)
  socket.end(frame('last'))
  t.equal(await answer, 'last')
  await listeners.close()
})

test('hundreds of requests sent at once are handled over several event-loop turns, and none is lost', async t => {
  const perTurn: number[] = []
  let inTurn = 0
  const { listeners, port } = await serve(() => {
    if (inTurn++ === 0) {
      setImmediate(() => {
        perTurn.push(inTurn)
        inTurn = 0
      })
    }
    return [Buffer.from('x')]
  })
  const sockets = await Promise.all([open(port), open(port), open(port)])
  const count = 4000
  const answers = sockets.map(socket => readUntil(socket, count))
  for (const socket of sockets) socket.write(Buffer.concat(Array.from({ length: count }, () => frame('a'))))
  for (const answer of await Promise.all(answers)) t.equal(answer.length, count)
  t.ok(Math.max(...perTurn) <= 1100, `at most ${Math.max(...perTurn)} requests in a turn`)
  for (const socket of sockets) socket.destroy()
  await listeners.close()
})

test('when a connection ends, the memory of its requests is released, even for requests not yet started', async t => {
  for (const others of [0, 2 ** 27]) {
    let taken = 0
    let begun = 0
    let finish = (): void => {}
    const work = () => {
      begun++
      return new Promise<null>(resolve => {
        finish = () => resolve(null)
      })
    }
    const { listeners, port, budget } = await serve(() => {
      taken++
      return new DeferredRequest(work, new Holds(), 'consumer')
    })
    const used = () => budget.accounts.reduce((sum, each) => sum + each.usedBytes, 0)
    budget.answers.consumer.take(others)
    const socket = await open(port)
    socket.write(Buffer.concat([frame('first'), frame('x'.repeat(100_000)), frame('last')]))
    await until(() => taken >= 3)
    t.ok(used() - others > 100_000)
    socket.resetAndDestroy()
    await until(() => listeners.connections.size === 0)
    finish()
    await new Promise(setImmediate)
    t.equal(used(), others)
    t.equal(budget.waiting, 0)
    budget.answers.consumer.take(-others)
    t.equal(begun, 1)
    await listeners.close()
  }
})

test('an unread response uses only the memory budget of its reader: consumer, follower or controller', async t => {
  const readers = ['consumer', 'follower', 'controller'] as const
  const answer = Buffer.alloc(3_000_000)
  const begun: string[] = []
  const { listeners, port, budget } = await serve(request => {
    const reader = readers[Number(String(request))] ?? 'consumer'
    return new DeferredRequest(
      room => {
        begun.push(reader)
        room.settle(room.ask(answer.length, true), answer.length)
        return [answer]
      },
      new Holds(),
      reader
    )
  })
  const socket = (await open(port)).pause()
  socket.write(Buffer.concat(['1', '2', '0', '1', '2', '0', '1', '2', '0'].map(frame)))
  for (let quiet = 0, before = 0; quiet < 200; quiet = begun.length === before ? quiet + 1 : 0) {
    before = begun.length
    await new Promise(setImmediate)
  }
  t.ok(begun.length > 1 && begun.length < 9, `${begun.length} of 9 responses were begun`)
  const { answers } = budget
  const holding = readers.filter(each => answers[each].usedBytes > 0)
  t.strictSame(holding, [begun.at(-1)], 'only the kind of reader whose response was begun last holds memory')
  socket.destroy()
  await until(() => listeners.connections.size === 0)
  t.strictSame(
    readers.map(each => answers[each].usedBytes),
    [0, 0, 0]
  )
  await listeners.close()
})
