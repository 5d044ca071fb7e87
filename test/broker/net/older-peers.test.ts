// A node that is older than this one closes the connection when it gets a version that it does not know. So a link asks
// for the versions on each connection, and a voter without pre-votes never gets one as a real vote.
import net, { type AddressInfo, type Socket } from 'node:net'
import { type Test, test } from 'tap'
import { apiVersionsOf } from '../../../broker/handlers/api-versions.ts'
import { HANDLERS } from '../../../broker/handlers/index.ts'
import { FrameReader } from '../../../broker/net/frames.ts'
import { nodeNetwork } from '../../../broker/net/network.ts'
import { PeerLink } from '../../../broker/net/peers.ts'
import { askForPreVote } from '../../../broker/quorum/pre-vote.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { decodeRequest, encodeResponse, parseRequestHeader } from '../../../protocol/frame.ts'
import { alterPartitionReassignments } from '../../../protocol/messages/alter-partition-reassignments.ts'
import { apiVersions } from '../../../protocol/messages/api-versions.ts'
import { fetch } from '../../../protocol/messages/fetch.ts'
import { unregisterController } from '../../../protocol/messages/unregister-controller.ts'
import { vote } from '../../../protocol/messages/vote.ts'
import type { Api, ResponseOf } from '../../../protocol/schema.ts'
import { TestClock } from '../../harness/clock.ts'
import { listen } from '../../harness/ports.ts'

/** A node that answers Vote as Kafka 3.9 does. */
async function olderPeer(t: Test) {
  const peer = {
    highest: new Map<Api, number>([
      [apiVersions, 4],
      [fetch, 17],
      [vote, 1]
    ]),
    view: { leaderId: 2, leaderEpoch: 5 },
    requests: [] as string[],
    votes: 0,
    sockets: [] as Socket[]
  }
  const answer = (api: Api, version: number, frame: Buffer, position: number): object => {
    const apiKeys = [...peer.highest].map(([{ key }, maxVersion]) => ({ apiKey: key, minVersion: 0, maxVersion }))
    if (api !== vote) return api === apiVersions ? { apiKeys } : {}
    const { replicaEpoch, lastOffsetEpoch } = decodeRequest(vote, version, frame, position).topics[0]!.partitions[0]!
    const voteGranted = lastOffsetEpoch < replicaEpoch
    if (voteGranted) peer.votes++
    const errorCode = voteGranted ? ErrorCode.NONE : ErrorCode.INVALID_REQUEST
    return { topics: [{ topicName: '', partitions: [{ ...peer.view, errorCode, voteGranted }] }] }
  }
  const server = net.createServer(socket => {
    peer.sockets.push(socket.on('error', () => {}))
    const reader = new FrameReader({ maxBytes: 1 << 20 })
    socket.on('data', (chunk: Buffer) => {
      reader.push(chunk)
      for (let frame = reader.next(); frame; frame = reader.next()) {
        const { apiKey, apiVersion, correlationId, position } = parseRequestHeader(frame)
        const [api, highest = -1] = [...peer.highest].find(([{ key }]) => key === apiKey) ?? []
        if (!api || apiVersion > highest) return void socket.destroy()
        peer.requests.push(`${api.name} ${apiVersion}`)
        const response = answer(api, apiVersion, frame, position)
        socket.write(Buffer.concat(encodeResponse(api, apiVersion, correlationId, response)))
      }
    })
  })
  await listen(server)
  const address = () => ({ host: '127.0.0.1', port: (server.address() as AddressInfo).port })
  const clock = new TestClock()
  const options = { network: nodeNetwork, clock, clientId: 'node', address, timeoutMs: () => 5000 }
  const link = new PeerLink({ ...options, mayBeOlder: () => true })
  t.teardown(() => {
    link.close()
    server.close()
  })
  return { peer, link, clock }
}

const FETCH = { topics: [{ partitions: [{ partition: 0, highWatermark: 7 }] }] }

test('each connection uses the highest version that its peer has, and keeps the order of requests', async t => {
  const { peer, link } = await olderPeer(t)
  await Promise.all([link.send(fetch, 18, FETCH), link.send(fetch, 15, FETCH)])
  await link.send(fetch, 18, FETCH)
  t.strictSame(peer.requests.splice(0), ['ApiVersions 0', 'Fetch 17', 'Fetch 15', 'Fetch 17'])
  peer.highest.set(fetch, 16)
  await t.rejects(link.send(fetch, 18, FETCH), { code: 'ERR_DISCONNECTED' }, 'the peer has been replaced')
  t.equal(link.offers, null)
  await link.send(fetch, 18, FETCH)
  t.strictSame(peer.requests, ['ApiVersions 0', 'Fetch 16'])
})

test('a request that the peer cannot read is not sent, and does no harm to the others', async t => {
  const { peer, link } = await olderPeer(t)
  const unsupported = { code: 'ERR_UNSUPPORTED_VERSION' }
  await Promise.all([
    t.rejects(link.send(unregisterController, 0, {}), unsupported),
    t.rejects(link.sendExactly(fetch, 18, FETCH), unsupported),
    link.sendExactly(fetch, 17, FETCH)
  ])
  t.strictSame(peer.requests, ['ApiVersions 0', 'Fetch 17'])
})

test('requests that wait for the versions fail with their connection, and in their own time', async t => {
  const { peer, link, clock } = await olderPeer(t)
  const late = link.send(fetch, 18, FETCH)
  clock.advance(5000)
  clock.endTurn()
  await t.rejects(late, { code: 'ERR_TIMEOUT' })
  peer.highest.delete(apiVersions)
  await t.rejects(link.send(fetch, 18, FETCH), { code: 'ERR_DISCONNECTED' })
})

test('a voter without pre-votes counts as granting if it has no leader, and never votes', async t => {
  const { peer, link } = await olderPeer(t)
  const partitions = [{ replicaEpoch: 5, lastOffsetEpoch: 4, lastOffset: 10, preVote: true }]
  const ask = async (isFresh: boolean) => {
    const { topics } = await askForPreVote(link, { topics: [{ topicName: '', partitions }] }, isFresh)
    const { errorCode, leaderId, voteGranted } = topics[0]!.partitions[0]!
    return [errorCode, leaderId, voteGranted]
  }
  t.strictSame(await ask(false), [0, 2, false])
  peer.view.leaderId = -1
  t.strictSame(await ask(false), [0, -1, true])
  t.strictSame(await ask(true), [0, -1, false], 'an empty directory must not take the voter for empty')
  peer.view.leaderEpoch = 0
  t.strictSame(await ask(true), [0, -1, true])
  t.equal(peer.votes, 0)
})

test('a broker offers a forwarded request only in the versions that the active controller has', async t => {
  const controllerOffers = new Map([[alterPartitionReassignments.key, { minVersion: 0, maxVersion: 0 }]])
  const services = {
    channel: { controllerOffers },
    metadata: { image: { features: new Map() }, endOffset: 1 },
    controller: { metadataLog: { kraftVersion: 0 } }
  }
  const request = { clusterId: null, nodeId: -1, clientSoftwareName: '', clientSoftwareVersion: '' }
  const context = { apiVersion: 0, listener: 'broker' }
  const response = apiVersionsOf(() => HANDLERS).handle(request as never, context as never, services as never)
  const highest = ({ key }: Api) =>
    (response as ResponseOf<typeof apiVersions>).apiKeys.find(each => each.apiKey === key)?.maxVersion
  t.strictSame([alterPartitionReassignments, unregisterController, fetch].map(highest), [0, undefined, 18])
})
