// Lists and checks of groups, in a cluster that keeps many forgotten ones.
import { test } from 'tap'
import { allVerdicts, DETAILED_IDLE_MAX, examinedGroups } from '../../../clients/operations/group-troubles/verdicts.ts'
import { listedGroups } from '../../../clients/operations/requests/groups.ts'
import { Remote } from '../../../clients/operations/requests/remote.ts'
import { offsetCommit } from '../../../protocol/messages/offset-commit.ts'
import { startBroker } from '../../harness/brokers.ts'

test('groups are asked for in slices, and many idle ones are listed without being examined', async t => {
  const broker = await startBroker({ topics: ['orders:1'], settings: { 'offsets.topic.num.partitions': 1 } })
  const remote = await Remote.connect({ addresses: [{ host: '127.0.0.1', port: broker.port }] })
  t.teardown(() => {
    remote.close()
    return broker.stop()
  })
  const topics = [{ name: 'orders', partitions: [{ partitionIndex: 0, committedOffset: 0 }] }]
  const commit = (groupId: string) =>
    remote.toCoordinator(groupId, offsetCommit, { groupId, topics }, each => each.topics[0]!.partitions[0]!.errorCode, {
      upTo: 9
    })
  const withPositions = (groups: readonly { committed: readonly unknown[] }[]): number =>
    groups.filter(each => each.committed.length > 0).length
  await commit('first')
  await Promise.all(Array.from({ length: DETAILED_IDLE_MAX }, (_, index) => commit(`test-${index}`)))
  await broker.advance('8d')
  await commit('first')
  t.equal(withPositions(await examinedGroups(remote)), DETAILED_IDLE_MAX + 1, 'a few idle groups keep their lag')

  await broker.advance('8d')
  await commit('billing')
  const examined = await examinedGroups(remote)
  t.strictSame([examined.length, withPositions(examined)], [DETAILED_IDLE_MAX + 2, 1])
  t.strictSame([...(await allVerdicts(remote)).keys()], ['billing'])

  let mostGroups = 0
  const to = remote.to.bind(remote)
  remote.to = (nodeId, api, request, options) => {
    mostGroups = Math.max(mostGroups, (request as { groups?: unknown[] }).groups?.length ?? 0)
    return to(nodeId, api, request, options)
  }
  t.equal(withPositions(await listedGroups(remote)), DETAILED_IDLE_MAX + 2, 'a check for losses sees all offsets')
  t.equal(mostGroups, 200)
})
