// Requests to the controller must not affect each other. If a request times out, its connection is closed, and all
// other requests on that connection fail. So requests that must not be repeated have a connection of their own.
import { once } from 'node:events'
import net, { type Socket } from 'node:net'
import { type Test, test } from 'tap'
import { Channel, type ChannelOptions } from '../../../broker/controller/channel.ts'
import { FrameReader } from '../../../broker/net/frames.ts'
import { nodeNetwork } from '../../../broker/net/network.ts'
import type { RequestContext } from '../../../broker/net/request-context.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { encodeResponse, parseRequestHeader } from '../../../protocol/frame.ts'
import { apiVersions } from '../../../protocol/messages/api-versions.ts'
import { createTopics } from '../../../protocol/messages/create-topics.ts'
import { envelope } from '../../../protocol/messages/envelope.ts'
import { initialFeatureRecords } from '../../../replication/controller/features/features.ts'
import { MetadataImage } from '../../../replication/metadata/image.ts'
import { RealTurnsClock } from '../../harness/clock.ts'
import { listen } from '../../harness/ports.ts'

interface Asked {
  readonly apiKey: number
  readonly correlationId: number
  readonly socket: Socket
}

/** A fake controller on a real port. The test sends its responses. */
async function controllerPeer() {
  const asked: Asked[] = []
  const waiting: { count: number; resolve: () => void }[] = []
  const server = net.createServer(socket => {
    const reader = new FrameReader({ maxBytes: 1 << 20 })
    socket.on('error', () => {})
    socket.on('data', (chunk: Buffer) => {
      reader.push(chunk)
      for (let frame = reader.next(); frame; frame = reader.next()) {
        const { apiKey, correlationId } = parseRequestHeader(frame)
        asked.push({ apiKey, correlationId, socket })
      }
      for (const each of waiting) if (asked.length >= each.count) each.resolve()
    })
  })
  const port = await listen(server)
  const hasAsked = (count: number) =>
    new Promise<void>(resolve => {
      waiting.push({ count, resolve })
      if (asked.length >= count) resolve()
    })
  const stop = () => {
    for (const { socket } of asked) socket.destroy()
    server.close()
  }
  return { address: { host: '127.0.0.1', port }, asked, hasAsked, stop }
}

/** A channel to node 2, which has been sent one request of a client. */
async function forwarding(t: Test) {
  const peer = await controllerPeer()
  t.teardown(peer.stop)
  const clock = new RealTurnsClock()
  const settings = { offsets: { numPartitions: 1, replicationFactor: 1, replicationGoal: 0, segmentBytes: 1 } }
  let onChange = (): void => {}
  const onLeaderChange = (listener: () => void) => {
    onChange = listener
    return () => {}
  }
  const metadataLog = { hasEnded: false, voters: [1, 2], onLeaderChange }
  const image = new MetadataImage()
  for (const record of initialFeatureRecords()) image.apply(record)
  const controller = {
    isActive: false,
    activeControllerId: 2,
    onActivation: () => () => {},
    metadata: { image },
    metadataLog: { ...metadataLog, addresses: { of: () => peer.address } }
  }
  const channel = new Channel({
    network: nodeNetwork,
    clock,
    nodeId: 1,
    autoCreation: () => settings,
    requestTimeoutMs: () => 30_000,
    sessionTimeoutMs: () => 9000,
    settled: () => Promise.resolve(),
    controller
  } as unknown as ChannelOptions)
  t.teardown(() => channel.close())
  const context = { principal: 'User:ANONYMOUS', clientHost: '127.0.0.1' } as RequestContext
  const forwarded = channel.forward(Buffer.from('a create of a client'), context, () =>
    Promise.reject(new Error('here'))
  )
  await peer.hasAsked(1)
  const lead = (leaderId: number): void => {
    controller.activeControllerId = leaderId
    onChange()
  }
  return { peer, clock, channel, forwarded, lead }
}

test('a request is not sent again if the controller is unknown for a moment, but at once to another one', async t => {
  const { peer, channel, forwarded, lead } = await forwarding(t)
  lead(-1)
  lead(2)
  const [{ socket, correlationId }] = peer.asked as [Asked]
  socket.write(Buffer.concat(encodeResponse(envelope, 0, correlationId, { responseData: Buffer.from('created') })))
  await Promise.race([forwarded, peer.hasAsked(2)])
  t.equal(peer.asked.length, 1)
  const made = channel.autoCreate(['wanted'])
  await peer.hasAsked(2)
  lead(-1)
  lead(3)
  await peer.hasAsked(3)
  channel.close()
  await made
})

test('the connection for changes is checked before each request, however short its pause', async t => {
  const { peer, channel, forwarded } = await forwarding(t)
  const [{ socket, correlationId }] = peer.asked as [Asked]
  socket.write(Buffer.concat(encodeResponse(envelope, 0, correlationId, {})))
  await forwarded
  const context = { principal: 'User:ANONYMOUS', clientHost: '127.0.0.1' } as RequestContext
  const next = channel.forward(Buffer.from('another'), context, async () => [])
  await peer.hasAsked(2)
  t.equal(peer.asked[1]?.apiKey, apiVersions.key)
  channel.close()
  await t.rejects(next, { code: 'ERR_CLOSED' })
})

test('a slow CreateTopics request does not close the connection that other forwarded requests use', async t => {
  const { peer, clock, channel, forwarded } = await forwarding(t)
  const made = channel.autoCreate(['wanted'])
  await peer.hasAsked(2)
  t.strictSame(
    peer.asked.map(({ apiKey }) => apiKey),
    [envelope.key, createTopics.key]
  )
  clock.advance(2000)
  const [first, second] = peer.asked as [Asked, Asked]
  await once(second.socket, 'close')
  if (first.socket.destroyed) return t.fail("the request was sent on the connection of the other clients' requests")
  const responseData = Buffer.from('created')
  for (const part of encodeResponse(envelope, 0, first.correlationId, { errorCode: 0, responseData })) {
    first.socket.write(part)
  }
  t.strictSame(
    Buffer.concat(await forwarded).subarray(4),
    responseData,
    'the response is that of the first and only attempt'
  )
  t.equal(peer.asked.filter(({ apiKey }) => apiKey === envelope.key).length, 1)
  channel.close()
  t.strictSame([...(await made)], [['wanted', ErrorCode.LEADER_NOT_AVAILABLE]])
})
