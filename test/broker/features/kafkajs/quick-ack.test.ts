// The requests for which the broker sends TCP's ACK ahead of the response.
import net from 'node:net'
import tls from 'node:tls'
import { test } from 'tap'
import type { Connection as Accepted } from '../../../../broker/net/connection.ts'
import { Connection } from '../../../../clients/connection.ts'
import { metadata } from '../../../../protocol/messages/metadata.ts'
import { offsetCommit } from '../../../../protocol/messages/offset-commit.ts'
import { produce } from '../../../../protocol/messages/produce.ts'
import { openCLibrary } from '../../../../protocol/records/c-library.ts'
import { authority, keyStoreOf, ofBroker, secureWorld, TRUST } from '../../security/login-fixture.ts'

const WRITE = { acks: -1, timeoutMs: 1000, topicData: [] }

for (const protocol of ['PLAINTEXT', 'SSL']) {
  test(`${protocol}: only writes and commits of kafkajs get a quick ACK, and only on a slow disk`, async t => {
    const world = await secureWorld(t, protocol, { ...keyStoreOf(ofBroker), ...TRUST })
    let isSlow = true
    Object.defineProperty(world.files.syncSpeed, 'isSlow', { get: () => isSlow })
    const address = { host: '127.0.0.1', port: world.portOf('SECURE') }
    const socket = protocol === 'SSL' ? tls.connect({ ...address, ca: authority.certificate }) : net.connect(address)
    const client = new Connection(socket)
    await client.send(metadata, 6, { topics: [] })
    const [accepted] = [...world.broker.services.measures.connections] as [Accepted]
    const calls = t.capture(accepted, 'quickAck', accepted.quickAck)
    const acksFor = (response: Promise<unknown>) =>
      response.then(() => calls().map(each => Reflect.get(each, 'returned')))
    const isPossible = openCLibrary() !== null
    t.strictSame(await acksFor(client.send(produce, 7, WRITE)), [isPossible])
    t.strictSame(await acksFor(client.send(offsetCommit, 5, { groupId: '', topics: [] })), [isPossible])
    t.strictSame(await acksFor(client.send(metadata, 6, { topics: [] })), [])
    isSlow = false
    t.strictSame(await acksFor(client.send(produce, 7, WRITE)), [])
    isSlow = true
    t.strictSame(await acksFor(client.send(produce, 9, WRITE)), [], 'another client')
    accepted.destroy(null)
    t.doesNotThrow(() => accepted.quickAck())
  })
}
