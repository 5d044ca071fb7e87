// The client of the commands, with a bootstrap broker that is cut off from the other nodes.
import { test } from 'tap'
import { Remote } from '../../../clients/operations/requests/remote.ts'
import { describeGroups } from '../../../protocol/messages/describe-groups.ts'
import { startCluster } from '../../harness/brokers.ts'
import { until } from '../../harness/waiting.ts'

test('requests for metadata and for a coordinator leave an isolated bootstrap broker', async t => {
  const cluster = await startCluster({ settings: { 'offsets.topic.num.partitions': 1 } })
  t.teardown(() => cluster.stop())
  const { port, broker } = cluster.node(1)
  const connect = async (hosts = ['127.0.0.1']): Promise<Remote> => {
    const remote = await Remote.connect({ addresses: hosts.map(host => ({ host, port })) })
    t.teardown(() => remote.close())
    return remote
  }
  const describe = (remote: Remote) =>
    remote.toCoordinator('billing', describeGroups, { groups: ['billing'] }, ({ groups }) => groups[0]!.errorCode)
  await describe(await connect())
  cluster.partition([1], [2, 3])
  await until(() => broker?.services.health.isIsolated, 'the isolation')

  const first = await connect()
  const responses = await Promise.all([first.metadata(null), first.metadata([])])
  t.strictSame(
    responses.map(each => each.isIsolated),
    [false, false]
  )
  const second = await connect()
  await describe(second)
  t.not(second.address.port, port)
  const underTwoNames = await connect(['localhost', '127.0.0.1'])
  t.equal((await underTwoNames.metadata([])).isIsolated, false)
  cluster.heal()
})
