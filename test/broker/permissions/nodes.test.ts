// Tests the authorization of requests between nodes: enabling the authorizer, restarting, and losing a permission. Without
// logins, all nodes and clients are User:ANONYMOUS.
import { join } from 'node:path'
import { type Test, test } from 'tap'
import { systemClock } from '../../../broker/runtime/clock.ts'
import { type Connection, connect } from '../../../clients/connection.ts'
import { Links } from '../../../clients/launch/in-process/links.ts'
import { InProcessNode } from '../../../clients/launch/in-process/node.ts'
import { RequestFaults } from '../../../clients/launch/in-process/request-faults.ts'
import { isFailure } from '../../../protocol/failure.ts'
import { createTopics } from '../../../protocol/messages/create-topics.ts'
import { metadata } from '../../../protocol/messages/metadata.ts'
import { produce } from '../../../protocol/messages/produce.ts'
import { testLogger } from '../../harness/brokers.ts'
import { temporaryDirectory } from '../../harness/directories.ts'
import { freePorts } from '../../harness/ports.ts'
import { eventually, until } from '../../harness/waiting.ts'
import { securedCluster } from './fixture.ts'
import { AUTHORIZER, aclOf, addAcls, createResources, errorsIn, oneRecordTo } from './users.ts'

const HOST = '127.0.0.1'
const OPEN = [...Object.entries(AUTHORIZER).map(each => each.join('=')), 'allow.everyone.if.no.acl.found=true']

/** Three running nodes without an authorizer, and the topic `orders`. `add` changes the settings for the next start. */
async function openCluster(t: Test) {
  const ports = await freePorts(6)
  const directory = temporaryDirectory()
  const lines: { msg: string; nodeId: number; api?: string }[] = []
  const logger = testLogger(lines)
  const shared = { host: HOST, links: new Links(), faults: new RequestFaults(), dataClock: systemClock }
  const options = [1, 2, 3].map(nodeId => {
    const port = ports[nodeId - 1]!
    const dataDirectory = join(directory, String(nodeId))
    const settings = [
      `node.id=${nodeId}`,
      'controller.listener.names=CONTROLLER',
      'broker.heartbeat.interval.ms=50',
      `log.dirs=${dataDirectory}`,
      `listeners=PLAINTEXT://${HOST}:${port},CONTROLLER://${HOST}:${ports[nodeId + 2]}`,
      `controller.quorum.voters=${[1, 2, 3].map(id => `${id}@${HOST}:${ports[id + 2]}`)}`
    ]
    return { ...shared, nodeId, port, dataDirectory, settings, logger: logger.child({ nodeId }) }
  })
  const nodes = options.map(each => new InProcessNode(each))
  t.teardown(async () => {
    await Promise.all(nodes.map(each => each.kill()))
  })
  await Promise.all(nodes.map(each => each.start()))
  const first = nodes[0]!
  await connected(first, each =>
    each.send(createTopics, 7, { topics: [{ name: 'orders', numPartitions: 1, replicationFactor: 3 }] })
  )
  const add = (...more: string[]): void => {
    for (const { settings } of options) settings.push(...more)
  }
  const logged = (msg: string, api?: string) =>
    until(async () => lines.find(each => each.msg === msg && (!api || each.api === api)), msg)
  return { nodes, first, lines, add, logged }
}

async function connected<T>({ port }: InProcessNode, use: (connection: Connection) => Promise<T>): Promise<T> {
  const connection = await connect(HOST, port)
  return await use(connection).finally(() => connection.close())
}

const written = (nodes: readonly InProcessNode[]) =>
  eventually(
    () => write(nodes),
    offset => offset !== undefined
  )

/** Sends a record to every node, and returns the offset that the leader has acknowledged. */
async function write(nodes: readonly InProcessNode[]): Promise<number | undefined> {
  for (const node of nodes.filter(each => each.state === 'running')) {
    try {
      const response = await connected(node, each => each.send(produce, 9, oneRecordTo('orders')))
      if (errorsIn(response).length === 0) return response.responses[0]?.partitionResponses[0]?.baseOffset
    } catch (error) {
      if (!isFailure(error)) throw error
    }
  }
  return undefined
}

test('authorization between nodes that are not super users', async t => {
  const { nodes, first, lines, add, logged } = await openCluster(t)

  await t.test('the authorizer can be enabled by a rolling restart under load, and nodes log a warning', async t => {
    const offsets: (number | undefined)[] = []
    let isWriting = true
    const writing = (async () => {
      while (isWriting) offsets.push(await write(nodes))
    })()
    add(...OPEN)
    for (const node of nodes) {
      await node.stop()
      await node.start()
      await written(nodes)
    }
    isWriting = false
    await writing
    const acknowledged = offsets.filter(each => each !== undefined)
    t.ok(
      acknowledged.every((each, at) => each > (acknowledged[at - 1] ?? -1)),
      'no offset is used twice'
    )
    t.strictSame(
      lines.filter(each => each.msg === 'access-denied'),
      []
    )
    await logged('node-is-no-super-user')
  })

  await t.test('nodes keep running when a new ACL denies their requests, and log the reason once', async t => {
    // Once the cluster resource has an ACL, all other users are denied, including the nodes. So the response to this
    // request may never arrive.
    void connected(first, each => addAcls(each, [aclOf('ALL CLUSTER')])).catch(() => {})
    await logged('denied-by-other-node', 'Fetch')
    await logged('denied-by-other-node', 'BrokerHeartbeat')
    t.strictSame(
      nodes.map(each => each.state),
      ['running', 'running', 'running']
    )
    t.strictSame(
      lines.filter(each => each.msg === 'heartbeat-refused'),
      []
    )
  })

  await t.test(
    'after a full restart, nodes log their missing permission, and start after they are added to super.users',
    async t => {
      await Promise.all(nodes.map(each => each.kill()))
      lines.length = 0
      const starting = Promise.allSettled(nodes.map(each => each.start()))
      await logged('access-denied-at-start')
      await Promise.all([starting, ...nodes.map(each => each.kill())])
      add('super.users=User:ANONYMOUS')
      await Promise.all(nodes.map(each => each.start()))
      t.ok(await written(nodes))
    }
  )
})

test('after a restart of the whole cluster, the ACLs apply from the first request on', async t => {
  const { cluster, admin, onEachBroker } = await securedCluster(t, 3)
  await createResources(await onEachBroker('admin'), 'open')
  await addAcls(admin, [aclOf('DESCRIBE TOPIC', 'open')])
  await Promise.all(cluster.nodes.map(each => each.kill()))
  await Promise.all(cluster.nodes.map(each => each.start()))
  for (const alice of await onEachBroker('alice')) {
    const { topics } = await alice.send(metadata, 12, { topics: null })
    t.strictSame(
      topics.map(each => each.name),
      ['open']
    )
  }
})
