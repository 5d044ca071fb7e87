// Tests how a stopping broker closes its connections. Requests in progress are answered, and no client can delay the
// stop for long.
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { test } from 'tap'
import type { Connection, OnFrame } from '../../../broker/net/connection.ts'
import { type Clock, systemClock } from '../../../broker/runtime/clock.ts'
import { until } from '../../harness/waiting.ts'
import { closed, frame, open, readUntil, serve } from './connection-fixture.ts'

test('a stopping broker answers the requests that it has accepted', async t => {
  let finish = (): void => {}
  const connections: Connection[] = []
  const { listeners, port } = await serve((request, connection) => {
    connections.push(connection)
    return new Promise(resolve => {
      finish = () => resolve([request])
    })
  })
  const socket = await open(port)
  const answer = readUntil(socket, 4)
  const end = closed(socket)
  socket.write(frame('late'))
  await until(() => connections.length > 0)
  const closing = listeners.close()
  t.ok(connections[0]?.signal.aborted, 'the signal of the waiting request is aborted')
  finish()
  t.equal(await answer, 'late')
  await closing
  await end
})

test('a stopping broker does not wait for a client that has already closed its end of the connection', async t => {
  let finish = (): void => {}
  let isAtWork = false
  const work: OnFrame = request => {
    isAtWork = true
    return new Promise(resolve => {
      finish = () => resolve([request])
    })
  }
  // The broker's timers never fire, so no timeout can end the wait.
  const { listeners, port } = await serve(work, {}, { ...systemClock, after: () => ({ cancel() {} }) })
  const socket = connect({ port, host: '127.0.0.1', allowHalfOpen: true })
  const answer = readUntil(socket, 4)
  socket.write(frame('late'))
  await until(() => isAtWork)
  const closing = listeners.close()
  socket.end()
  await new Promise(resolve => socket.once('finish', resolve))
  for (let turn = 0; turn < 50; turn++) await new Promise(setImmediate)
  finish()
  t.equal(await answer, 'late')
  await closing
})

/** A client that does not notice when the broker closes its side of the connection. Some clients behave like this,
 *  because they read only while they wait for a response. */
async function unreading(port: number): Promise<Socket> {
  const socket = connect({ port, host: '127.0.0.1', allowHalfOpen: true })
  socket.on('error', () => {})
  const answer = readUntil(socket, 1)
  socket.write(frame('a'))
  await answer
  return socket
}

/** A clock whose timers of a second or more fire only when the test lets that much time pass. */
function heldClock(): { clock: Clock; pass(ms: number): void } {
  const held = new Map<() => void, number>()
  const after: Clock['after'] = (ms, fn) => {
    if (ms < 1000) return systemClock.after(ms, fn)
    held.set(fn, ms)
    return { cancel: () => held.delete(fn) }
  }
  const pass = (passedMs: number): void => {
    for (const [fn, ms] of [...held]) if (ms <= passedMs && held.delete(fn)) fn()
  }
  return { clock: { ...systemClock, after }, pass }
}

test('a stopping broker disconnects idle clients, and clients that have sent only part of a request', async t => {
  const { listeners, port } = await serve(request => [request], {}, heldClock().clock)
  const peers = await Promise.all(Array.from({ length: 20 }, () => unreading(port)))
  peers[0]?.write(frame('half of it').subarray(0, 7))
  await listeners.close()
  t.equal(listeners.connections.size, 0)
  for (const each of peers) {
    // After the broker has closed the connection, the first write of the client still succeeds. Only a later write
    // fails.
    while (!each.destroyed) {
      each.write(frame('to a broker that has gone'))
      await new Promise(setImmediate)
    }
  }
})

test('a stopping broker completes responses that clients read, and waits only briefly for other clients', async t => {
  const answer = Buffer.alloc(30_000_000, 'x')
  const { clock, pass } = heldClock()
  const { listeners, port } = await serve(() => [answer], {}, clock)
  const deaf = await open(port)
  const reader = await open(port)
  deaf.pause().on('error', () => {})
  deaf.write(frame('a'))
  const all = readUntil(reader, answer.length)
  reader.write(frame('a'))
  await once(reader, 'data')
  const closing = listeners.close()
  t.equal((await all).length, answer.length)
  pass(2000)
  await closing
  deaf.destroy()
})
