// A connection to another broker has several requests in flight, and connects again by itself. Each kind of failure has
// its own error. If a request times out, the error never says that the connection was refused.

import net, { type AddressInfo, type Socket } from 'node:net'
import { type Test, test } from 'tap'
import { FrameReader } from '../../../broker/net/frames.ts'
import { type Address, nodeNetwork } from '../../../broker/net/network.ts'
import { type LinkEnd, PeerLink, probe, probeProcess } from '../../../broker/net/peers.ts'
import { type Clock, systemClock } from '../../../broker/runtime/clock.ts'
import { decodeRequest, encodeResponse, parseRequestHeader } from '../../../protocol/frame.ts'
import { heartbeat } from '../../../protocol/messages/heartbeat.ts'
import { TestClock } from '../../harness/clock.ts'
import { listen } from '../../harness/ports.ts'
import { shows } from '../../harness/shows.ts'
import { until } from '../../harness/waiting.ts'

/** Listens on a real port. Answers each Heartbeat request with the request's generation id as the error code. If the
 *  generation id is 1000 or higher, `onOdd` handles the request instead. */
async function peer(onOdd: (generation: number, socket: Socket) => void = () => {}, port = 0) {
  const sockets = new Set<Socket>()
  const server = net.createServer(socket => {
    sockets.add(socket)
    const reader = new FrameReader({ maxBytes: 1 << 20 })
    socket.on('error', () => {})
    socket.on('data', (chunk: Buffer) => {
      reader.push(chunk)
      for (let frame = reader.next(); frame; frame = reader.next()) {
        const { apiVersion, correlationId, position } = parseRequestHeader(frame)
        const { generationId } = decodeRequest(heartbeat, apiVersion, frame, position)
        if (generationId >= 1000) onOdd(generationId, socket)
        else
          for (const part of encodeResponse(heartbeat, apiVersion, correlationId, { errorCode: generationId }))
            socket.write(part)
      }
    })
  })
  await listen(server, port)
  const address: Address = { host: '127.0.0.1', port: (server.address() as AddressInfo).port }
  const stop = async () => {
    for (const each of sockets) each.destroy()
    await new Promise(resolve => server.close(resolve))
  }
  return { address, sockets, stop }
}

function linkTo(t: Test, address: () => Address | null, clock: Clock = systemClock) {
  const ends: LinkEnd[] = []
  const onDown = (how: LinkEnd) => ends.push(how)
  const link = new PeerLink({
    network: nodeNetwork,
    clock,
    clientId: 'broker-1',
    address,
    timeoutMs: () => 5000,
    onDown
  })
  t.teardown(() => link.close())
  return {
    link,
    ends,
    ask: (generationId: number) => link.send(heartbeat, 4, { groupId: 'g', generationId, memberId: 'm' })
  }
}

test('requests to another node are pipelined over one connection, which opens when needed', async t => {
  const server = await peer()
  const clock = new TestClock()
  const { link, ends, ask } = linkTo(t, () => server.address, clock)
  t.equal(server.sockets.size, 0)
  t.notOk(link.isConnected)
  const answers = await Promise.all(Array.from({ length: 500 }, (_, i) => ask(i)))
  t.strictSame(
    answers.map(each => each.errorCode),
    Array.from({ length: 500 }, (_, i) => i)
  )
  t.ok(link.isConnected)
  t.equal(server.sockets.size, 1)
  clock.advance(60_000)
  t.ok(link.isConnected, 'an answered request has no time limit')
  await ask(1)
  link.close()
  t.equal(clock.timerCount, 0, 'no timer remains')
  t.strictSame(ends, [], 'closing the connection ourselves is not reported')
  await t.rejects(ask(1), { code: 'ERR_CLOSED' })
  await server.stop()
})

test('requests fail if the other node closes the connection, and the next request reconnects', async t => {
  const server = await peer((generation, socket) => (generation === 1000 ? socket.end() : socket.resetAndDestroy()))
  const { link, ends, ask } = linkTo(t, () => server.address)
  const [answered, ...failed] = await Promise.allSettled([ask(7), ask(1000), ask(8)])
  shows(t, answered, { value: { errorCode: 7 } })
  shows(t, failed, [{ reason: { code: 'ERR_DISCONNECTED' } }, { reason: { code: 'ERR_DISCONNECTED' } }])
  t.strictSame(ends, ['lost'])
  t.notOk(link.isConnected)
  await t.rejects(ask(1001), { code: 'ERR_DISCONNECTED' })
  t.strictSame(ends, ['lost', 'lost'])
  t.equal((await ask(9)).errorCode, 9)
  t.equal(server.sockets.size, 3)
  for (const each of server.sockets) each.destroy()
  await until(() => ends.length >= 3)
  t.strictSame(ends, ['lost', 'lost', 'lost'], 'the end is reported at once, also without requests in flight')
  await server.stop()
})

test('requests to a node fail while its address is unknown or refuses connections, and succeed later', async t => {
  const server = await peer()
  let address: Address | null = null
  const { ends, ask } = linkTo(t, () => address)
  await t.rejects(ask(1), { code: 'ERR_DISCONNECTED' }, 'an unknown address does not count as refused')
  t.strictSame(ends, [])
  address = server.address
  await server.stop()
  await t.rejects(Promise.all([ask(1), ask(2)]), { code: 'ERR_REFUSED' })
  t.strictSame(ends, ['refused'], 'reported once for each connection')
  t.equal(await probe(nodeNetwork, systemClock, server.address, 5000), 'refused')
  const again = await peer(() => {}, server.address.port)
  t.equal((await ask(3)).errorCode, 3)
  t.equal(await probe(nodeNetwork, systemClock, server.address, 5000), 'accepted')
  await again.stop()
})

test('if a request times out, its connection is closed, and all other requests on the connection fail', async t => {
  const server = await peer(() => {})
  const clock = new TestClock()
  const { link, ends, ask } = linkTo(t, () => server.address, clock)
  await ask(1)
  const late = ask(1000)
  const beside = ask(2)
  clock.advance(5000)
  clock.endTurn()
  await t.rejects(late, { code: 'ERR_TIMEOUT', message: /Heartbeat/i })
  await t.rejects(beside, { code: 'ERR_DISCONNECTED' })
  t.strictSame(ends, ['silent'])
  t.notOk(link.isConnected)
  t.equal((await ask(5)).errorCode, 5, 'the next request uses a new connection')
  const held = new TestClock()
  const answer = probe({ ...nodeNetwork, connect: () => new net.Socket() }, held, server.address, 100)
  held.advance(100)
  t.equal(await answer, 'silent')
  const broken = () => {
    const socket = new net.Socket()
    setImmediate(() => socket.destroy(Object.assign(new Error('connect EHOSTUNREACH'), { code: 'EHOSTUNREACH' })))
    return socket
  }
  t.equal(await probe({ ...nodeNetwork, connect: broken }, systemClock, server.address, 5000), 'silent')
  await server.stop()
})

test('a probe reports "silent" for a process that accepts connections but does not respond', async t => {
  const server = net.createServer(socket => socket.on('error', () => {}).resume())
  await listen(server)
  const address: Address = { host: '127.0.0.1', port: (server.address() as AddressInfo).port }
  t.equal(await probe(nodeNetwork, systemClock, address, 5000), 'accepted')
  t.equal(await probeProcess(nodeNetwork, systemClock, address, 50), 'silent')
  await new Promise(resolve => server.close(resolve))
  t.equal(await probeProcess(nodeNetwork, systemClock, address, 5000), 'refused')
})
