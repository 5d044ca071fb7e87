// The quorum beside nodes of Apache Kafka: the cluster id that Kafka's metadata lacks, and nodes that must not join.
import { test } from 'tap'
import { type Handler, handler } from '../../../broker/handlers/base/handler.ts'
import { onFetchSnapshot, onVote } from '../../../broker/handlers/cluster/quorum.ts'
import { onFetch } from '../../../broker/handlers/records/fetch.ts'
import { METADATA_TOPIC, METADATA_TOPIC_ID } from '../../../protocol/constants.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { completed } from '../../../protocol/frame.ts'
import { describeCluster } from '../../../protocol/messages/describe-cluster.ts'
import { recordAt } from '../../../replication/metadata/records.ts'
import { formed, leaderOf, type QuorumNode, QuorumWorld } from './quorum-world.ts'

const ID = 'AAAAAAAAAAAAAAAAAKafkA'

/** Three formatted voters, and a fourth node with an empty directory that is only a broker. */
async function joinKafka(errorCode: number, set: readonly string[] = []) {
  const voters = 'controller.quorum.voters=1@node-1:9093,2@node-2:9093,3@node-3:9093'
  const broker = ['process.roles=broker', 'listeners=PLAINTEXT://node-4:9092', ...set]
  const world = new QuorumWorld({ nodes: 4, set: [voters], setOf: id => (id === 4 ? broker : []) })
  world.isFormattedByKafka = true
  const handle = () => ({ errorCode, clusterId: errorCode === ErrorCode.NONE ? ID : '' })
  world.handlers.push(handler({ api: describeCluster, permissions: {}, guard: null, handle }) as unknown as Handler)
  for (const node of world.nodes.slice(0, 3)) await node.format(ID)
  await world.startAll()
  const joiner = world.node(4)
  await world.waitFor(() => joiner.log?.isCaughtUp === true || joiner.failure !== null, 8000)
  const outcome = { clusterId: joiner.catalog?.clusterId, warnings: linesWith(joiner, 'cluster-id-unknown') }
  world.end()
  return outcome
}

const linesWith = (node: QuorumNode, event: string): number => node.lines.filter(each => each.includes(event)).length

test("a node with an empty directory learns the cluster id from Kafka's controller", async t => {
  t.strictSame(await joinKafka(ErrorCode.NONE), { clusterId: ID, warnings: 0 })
})

test('without the permission to ask for the id, it takes the configured one if the leader accepts that', async t => {
  const denied = ErrorCode.CLUSTER_AUTHORIZATION_FAILED
  t.strictSame(await joinKafka(denied, [`moldau.cluster.id=${ID}`]), { clusterId: ID, warnings: 0 })
  t.strictSame(await joinKafka(denied), { clusterId: null, warnings: 1 })
})

test('a new node of Kafka gets no vote, record or snapshot while a setting of moldau is in use', async t => {
  const world = await formed({ seed: 5 })
  const leader = leaderOf(world)
  const topics = [{ topicName: METADATA_TOPIC, name: METADATA_TOPIC, topicId: METADATA_TOPIC_ID, partitions: [{}] }]
  const refusals = (clientId: string): Promise<boolean[]> => {
    const context = { clientId, listener: 'controller', signal: new AbortController().signal }
    const services = { controller: { metadataLog: leader.log } }
    const asked = ([onVote, onFetch, onFetchSnapshot] as unknown as Handler[]).map(async ({ api, handle }) => {
      const request = completed(api.request, api.versions[1], { topics })
      const response = await handle(request as never, context as never, services as never)
      return (response as { errorCode?: number }).errorCode === ErrorCode.CLUSTER_AUTHORIZATION_FAILED
    })
    return world.until(Promise.all(asked))
  }
  const set = async (value: string | null): Promise<void> => {
    const setting = { resourceType: 32, resourceName: 'jobs', name: 'moldau.share.retry.backoff.ms', value }
    leader.log!.append([recordAt(30, 'ConfigRecord', setting)])
    await world.waitFor(() => world.isInStep())
  }
  await set('5')
  t.strictSame(await refusals('raft-client-2'), [true, true, true])
  t.strictSame(await refusals('quorum-2'), [false, false, false])
  t.equal(linesWith(leader, 'group jobs sets moldau.share.retry.backoff.ms'), 1)
  await set(null)
  t.strictSame(await refusals('raft-client-2'), [false, false, false])
  world.end()
})
