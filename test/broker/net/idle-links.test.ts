// Connections between nodes that a firewall has forgotten are replaced, and those that work are not closed.
import { once } from 'node:events'
import net, { type AddressInfo, type Socket } from 'node:net'
import { type Test, test } from 'tap'
import { FrameReader } from '../../../broker/net/frames.ts'
import { nodeNetwork } from '../../../broker/net/network.ts'
import { type LinkEnd, PeerLink } from '../../../broker/net/peers.ts'
import { encodeResponse, parseRequestHeader } from '../../../protocol/frame.ts'
import { Holds } from '../../../protocol/memory-pool.ts'
import { apiVersions } from '../../../protocol/messages/api-versions.ts'
import { fetch } from '../../../protocol/messages/fetch.ts'
import { heartbeat } from '../../../protocol/messages/heartbeat.ts'
import { saslAuthenticate } from '../../../protocol/messages/sasl-authenticate.ts'
import type { Api } from '../../../protocol/schema.ts'
import { TestClock } from '../../harness/clock.ts'
import { listen } from '../../harness/ports.ts'
import { until } from '../../harness/waiting.ts'
import { worldOf } from '../broker-fixture.ts'

const APIS: readonly Api[] = [apiVersions, heartbeat, saslAuthenticate]

/** A link to a peer that answers only when the test says so. Requests are named "CONNECTION API". */
async function world(t: Test, { closesWhenDown = false } = {}) {
  const sockets: Socket[] = []
  const requests: string[] = []
  const open = new Map<string, (body: object) => { socket: Socket; bytes: Buffer }>()
  const server = net.createServer(socket => {
    const number = sockets.push(socket)
    const reader = new FrameReader({ maxBytes: 1 << 20 })
    socket.on('error', () => {})
    socket.on('data', (chunk: Buffer) => {
      reader.push(chunk)
      for (let frame = reader.next(); frame; frame = reader.next()) {
        const { apiKey, apiVersion, correlationId } = parseRequestHeader(frame)
        const api = APIS.find(each => each.key === apiKey) as Api
        requests.push(`${number} ${api.name}`)
        open.set(`${number} ${api.name}`, body => ({
          socket,
          bytes: Buffer.concat(encodeResponse(api, apiVersion, correlationId, body))
        }))
      }
    })
  })
  await listen(server)
  const clock = new TestClock()
  const ends: LinkEnd[] = []
  const streams: Socket[] = []
  const link = new PeerLink({
    network: {
      connect: (host, port) => streams[streams.push(nodeNetwork.connect(host, port) as Socket) - 1] as Socket
    },
    clock,
    clientId: 'node',
    address: () => ({ host: '127.0.0.1', port: (server.address() as AddressInfo).port }),
    timeoutMs: () => 30_000,
    checksIdle: true,
    onDown: how => {
      ends.push(how)
      if (closesWhenDown) link.close()
    }
  })
  t.teardown(() => {
    link.close()
    for (const each of sockets) each.destroy()
    server.close()
  })
  const responseTo = async (name: string, body: object = {}) => {
    await until(() => open.has(name))
    const response = open.get(name)!(body)
    open.delete(name)
    return response
  }
  const answer = async (name: string, body: object = {}): Promise<void> => {
    const { socket, bytes } = await responseTo(name, body)
    socket.write(bytes)
  }
  const pass = (ms: number): void => {
    clock.advance(ms)
    clock.endTurn()
  }
  const ask = () => link.send(heartbeat, 4, { groupId: 'g', generationId: 1, memberId: 'm' })
  await Promise.all([ask(), answer('1 Heartbeat')])
  requests.length = 0
  return { link, clock, streams, requests, ends, ask, answer, responseTo, pass }
}

/** The check must not limit the link to the listed APIs. */
const VERSIONS = { apiKeys: [] }

test('a request after a pause goes to a new connection if the old one is silent, and is sent once', async t => {
  const { streams, requests, ends, ask, answer, pass } = await world(t)
  pass(60_000)
  const asked = ask()
  await until(() => requests.length === 1)
  pass(400)
  await until(() => requests.length === 2)
  // The first attempt fails, as at an address that the peer has left.
  streams[1]?.destroy()
  await once(streams[1] as Socket, 'close')
  pass(400)
  await answer('3 ApiVersions', VERSIONS)
  await Promise.all([asked, answer('3 Heartbeat')])
  t.strictSame(requests, ['1 ApiVersions', '2 ApiVersions', '3 ApiVersions', '3 Heartbeat'])
  t.strictSame([ends, streams.map(each => each.destroyed)], [['silent'], [true, true, false]])
})

test('an idle connection that is only slow stays, and one in regular use is not checked', async t => {
  const { streams, requests, ends, ask, answer, pass } = await world(t)
  pass(60_000)
  const asked = ask()
  await until(() => requests.length === 1)
  pass(400)
  await until(() => requests.length === 2)
  await answer('1 ApiVersions', VERSIONS)
  await Promise.all([asked, answer('1 Heartbeat')])
  pass(400)
  await Promise.all([ask(), answer('1 Heartbeat')])
  t.strictSame(requests, ['1 ApiVersions', '2 ApiVersions', '1 Heartbeat', '1 Heartbeat'])
  t.strictSame([ends, streams.map(each => each.destroyed)], [[], [false, true]])
})

test('a link whose permissions belong to its first connection sends nothing on a second one', async t => {
  const { requests, ask, answer, pass } = await world(t, { closesWhenDown: true })
  pass(60_000)
  const asked = ask()
  await until(() => requests.length === 1)
  pass(400)
  await Promise.all([t.rejects(asked, { code: 'ERR_CLOSED' }), answer('2 ApiVersions', VERSIONS)])
  t.strictSame(requests, ['1 ApiVersions', '2 ApiVersions'])
})

test('a response that has arrived during a stall of this process is not late', async t => {
  const { clock, ends, ask, answer } = await world(t)
  const asked = ask()
  clock.advance(30_000)
  await Promise.all([asked, answer('1 Heartbeat')])
  clock.endTurn()
  t.strictSame(ends, [])
})

test('a large response is not late while it keeps arriving', async t => {
  const { link, streams, ends, responseTo, pass } = await world(t)
  const asked = link.send(saslAuthenticate, 1, { authBytes: Buffer.alloc(0) }, 2000, new Holds())
  const { socket, bytes } = await responseTo('1 SaslAuthenticate', { authBytes: Buffer.alloc(100_000) })
  socket.write(bytes.subarray(0, 50_000))
  await until(() => (streams[0] as Socket).bytesRead >= 50_000)
  pass(2000)
  t.strictSame(ends, [])
  pass(2000)
  await t.rejects(asked, { code: 'ERR_TIMEOUT' })
})

test('a follower can end the wait of its fetch without closing the connection', async t => {
  const broker = await worldOf(t)
  await broker.create('orders')
  await broker.produce('orders', [{ value: 'one' }])
  const client = await broker.client()
  const topics = [{ topic: 'orders', partitions: [{ partition: 0, fetchOffset: 1, partitionMaxBytes: 1000 }] }]
  const waiting = client.send(fetch, 12, { maxWaitMs: 600_000, minBytes: 1, topics })
  await client.send(apiVersions, 3, { clientSoftwareName: 'moldau', clientSoftwareVersion: '1', endsWaits: true })
  t.equal((await waiting).responses[0]?.partitions[0]?.errorCode, 0)
})

test('accepted and opened sockets get TCP keep-alive once they are connected', async t => {
  const connecting: boolean[] = []
  t.capture(net.Socket.prototype, 'setKeepAlive', function (this: Socket, isOn: boolean) {
    if (isOn) connecting.push(this.connecting)
    return this
  })
  const options = { host: '127.0.0.1', port: 0, backlog: 1 }
  const listening = await nodeNetwork.listen(options, stream => stream.destroy(), t.error)
  const stream = nodeNetwork.connect('127.0.0.1', listening.port).on('error', () => {})
  await until(() => connecting.length === 2)
  t.strictSame(connecting, [false, false])
  stream.destroy()
  listening.close()
})
