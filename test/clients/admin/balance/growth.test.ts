// The commands and `doctor` on a cluster that begins as one node, and has no settings about replicas.
import { type Test, test } from 'tap'
import { type Broker, startBroker } from '../../../../broker/broker.ts'
import { loadConfig } from '../../../../broker/config/config.ts'
import { leaderFindings } from '../../../../clients/operations/checks/growth.ts'
import { CONSUMER_OFFSETS } from '../../../../protocol/constants.ts'
import type { Partition } from '../../../../replication/metadata/partition.ts'
import { DiskSpace } from '../../../../storage/files/disk-space.ts'
import { testLogger } from '../../../harness/brokers.ts'
import { temporaryDirectory } from '../../../harness/directories.ts'
import { freePorts } from '../../../harness/ports.ts'
import { until } from '../../../harness/waiting.ts'
import { run } from '../../commands/command-process.ts'

const NODES = 4

async function growingCluster(t: Test) {
  const ports = await freePorts(2 * NODES)
  const running = new Map<number, Broker>()
  t.teardown(async () => {
    await Promise.all(Array.from(running.values(), each => each.stop()))
  })
  const servers = ports.slice(NODES).map(port => `127.0.0.1:${port}`)
  const start = async (id: number): Promise<void> => {
    const set = [
      `node.id=${id}`,
      `listeners=PLAINTEXT://127.0.0.1:${ports[id - 1]},CONTROLLER://${servers[id - 1]}`,
      'controller.listener.names=CONTROLLER',
      `controller.quorum.bootstrap.servers=${id === 1 ? servers[0] : servers}`,
      `log.dirs=${temporaryDirectory()}`,
      `moldau.machine=machine-${id}`,
      'offsets.topic.num.partitions=3'
    ]
    const onFatal = (error: Error) => t.fail(error.message)
    running.set(id, await startBroker({ config: loadConfig({ set }).config, logger: testLogger([]), onFatal }))
  }
  const stop = async (id: number): Promise<void> => {
    await running.get(id)!.stop()
    running.delete(id)
  }
  const command = (id: number, line: string) => run({ bootstrap: `127.0.0.1:${ports[id - 1]}` }, line.split(' '))
  const services = (id: number) => running.get(id)!.services
  const partitions = (id: number): Partition[] =>
    [...services(id).metadata.image.topicsByName.values()].flatMap(each => each.partitions)
  const whenOn = (ids: readonly number[]) => {
    const isThere = ({ replicas, isr, addingReplicas }: Partition): boolean =>
      `${replicas.toSorted()}` === `${ids}` && isr.length === ids.length && addingReplicas.length === 0
    return until(() => partitions(ids[0]!).every(isThere), `all replicas are on ${ids}`)
  }
  await start(1)
  await command(1, 'topic create orders -p 3')
  await services(1).channel.autoCreate([CONSUMER_OFFSETS])
  return { start, stop, command, services, partitions, whenOn }
}

test('a single node is replaced, and its successor grows, shares its leaders and is drained again', async t => {
  const { start, stop, command, services, partitions, whenOn } = await growingCluster(t)
  const voters = () => services(2).controller.metadataLog.voters.toSorted()
  await start(2)
  await whenOn([1, 2])
  t.equal((await command(2, 'cluster replace 1 2 --measure 0s')).code, 0)
  await whenOn([2])
  await start(3)
  await start(4)
  await whenOn([2, 3, 4])
  await until(() => voters().length === 3, 'the quorum has grown')
  t.strictSame(voters(), [2, 3, 4], 'the replaced node still runs, and is no voter')
  t.strictSame(
    partitions(2)
      .map(each => each.leader)
      .toSorted(),
    [2, 2, 3, 3, 4, 4]
  )
  await stop(1)
  t.equal((await command(2, 'cluster drain 3 4 --remove --measure 0s')).code, 0)
  await whenOn([2])
  t.strictSame(voters(), [2])
})

test('doctor names the replicas for which there is no room', async t => {
  const { start, command, whenOn } = await growingCluster(t)
  const spareBytes = t.intercept(DiskSpace.prototype, 'spareBytes', { value: 0 })
  await start(2)
  const { out } = await command(1, 'doctor')
  t.match(out, /warning .*no room on broker 2 for further replicas of 6 partitions/)
  t.notMatch(out, /--replication-factor/)
  spareBytes.restore()
  await whenOn([1, 2])
  t.notMatch((await command(1, 'doctor')).out, /no room/)
})

test('doctor warns of a broker that is the preferred leader of most replicated partitions', async t => {
  const textsFor = (count: number, replicasOf: (partition: number) => number[]): string[] => {
    const partitions = Array.from({ length: count }, (_, partition) => {
      const replicas = replicasOf(partition)
      return { topic: 'a', partition, replicas, isr: replicas, leader: 1 }
    })
    return leaderFindings(partitions).map(each => each.text)
  }
  t.strictSame(
    textsFor(50, () => [1, 2, 3]),
    ['broker 1 is the preferred leader of 50 of 50 replicated partitions, so it does most of the work']
  )
  const inTurn = (partition: number): number[] => [0, 1, 2].map(at => 1 + ((partition + at) % 3))
  t.strictSame([textsFor(50, inTurn), textsFor(50, () => [1, 2]), textsFor(6, () => [1, 2, 3])], [[], [], []])
})
