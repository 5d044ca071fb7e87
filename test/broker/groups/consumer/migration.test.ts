// Classic members and members of the consumer protocol in one group.
import { test } from 'tap'
import { ErrorCode as E } from '../../../../protocol/errors.ts'
import { ClassicConsumer, Scene } from './consumer-fixture.ts'

async function mixed(policy = 'bidirectional', fields: Partial<ClassicConsumer> = {}) {
  const scene = await Scene.open({ 'group.consumer.migration.policy': policy })
  const old = Object.assign(new ClassicConsumer(scene), fields)
  await old.join()
  return { scene, old, modern: await scene.joined('modern') }
}

test('a classic member keeps its partitions and can commit while its group becomes a consumer group', async t => {
  const { scene, old, modern } = await mixed()
  await scene.restart('crash')
  t.strictSame([scene.listed, modern.partitions], ['consumer Reconciling', []])
  t.equal(await scene.commit(old.memberId, old.generationId, 1, 5), 0)
  await old.beat()
  await modern.beat()
  t.strictSame([old.partitions, modern.partitions], [[0, 1], []])
  await scene.converge(old, modern)
  t.strictSame([modern.partitions, scene.listed], [[2, 3], 'consumer Stable'])
  t.equal(await scene.commit(old.memberId, 1, 2, 5), E.ILLEGAL_GENERATION)
  t.equal(await new ClassicConsumer(scene).join('other'), E.INCONSISTENT_GROUP_PROTOCOL)
})

test('a consumer group is converted back to classic and rebalances, even after a coordinator restart', async t => {
  const { scene, old, modern } = await mixed()
  await scene.converge(old, modern)
  await modern.beat({ memberEpoch: -1 })
  t.equal(scene.listed, 'classic PreparingRebalance')
  await scene.restart('crash')
  t.equal(await scene.commit(old.memberId, old.generationId, 0, 5), 0)
  await old.beat()
  t.strictSame([old.partitions, scene.listed], [[0, 1, 2, 3], 'classic Stable'])
})

test('a pending JoinGroup request is answered when the group is converted to a consumer group', async t => {
  const scene = await Scene.open()
  await new ClassicConsumer(scene).join()
  const waiting = new ClassicConsumer(scene).join()
  await scene.joined('modern')
  t.equal(await waiting, E.REBALANCE_IN_PROGRESS)
})

test('a classic member that does not rejoin is removed, and loses its partitions', async t => {
  const { scene, old, modern } = await mixed()
  for (let i = 0; i < 4; i++) {
    t.equal(await old.heartbeat(), E.REBALANCE_IN_PROGRESS)
    await scene.clock.advance(5_000)
  }
  await modern.beat()
  t.strictSame([modern.partitions, await old.join()], [[0, 1, 2, 3], E.UNKNOWN_MEMBER_ID])
})

test('a static member can restart with the other protocol and keep its partitions', async t => {
  const { scene, old, modern } = await mixed('bidirectional', { groupInstanceId: 'i' })
  await scene.converge(old, modern)
  const successor = await scene.joined('successor', { instanceId: 'i' })
  t.strictSame([successor.partitions, await old.heartbeat()], [[0, 1], E.FENCED_INSTANCE_ID])
  const back = Object.assign(new ClassicConsumer(scene), { groupInstanceId: 'i' })
  await back.join()
  t.strictSame(back.partitions, [0, 1])
})

test('a seek removes the classic members of a consumer group', async t => {
  const { scene, old } = await mixed()
  await scene.seek(5)
  t.equal(await scene.commit(old.memberId, old.generationId, 0, 5), E.UNKNOWN_MEMBER_ID)
})

test('a classic group is unchanged if its conversion to a consumer group is refused', async t => {
  const userData = Buffer.from('x')
  for (const { scene, old, modern } of [
    await mixed('downgrade'),
    await mixed('DISABLED'),
    await mixed('upgrade', { userData })
  ]) {
    t.strictSame(
      [modern.last.errorCode, await old.heartbeat(), scene.listed],
      [E.GROUP_ID_NOT_FOUND, 0, 'classic Stable']
    )
  }
  const { scene, old, modern } = await mixed('upgrade')
  await modern.beat({ memberEpoch: -1 })
  await old.beat()
  t.equal(scene.listed, 'consumer Stable', 'the policy "upgrade" allows no way back')
})

test('an empty group can change its type under every migration policy, and keeps its offsets', async t => {
  const scene = await Scene.open({ 'group.consumer.migration.policy': 'disabled' })
  const modern = await scene.joined('modern')
  await scene.commit('modern', modern.epoch, 0)
  const old = new ClassicConsumer(scene)
  t.equal(await old.join(), E.INCONSISTENT_GROUP_PROTOCOL)
  await modern.beat({ memberEpoch: -1 })
  t.strictSame([await old.join(), scene.listed], [0, 'classic Stable'])
  await scene.clock.advance(10_000)
  await modern.rejoin()
  await scene.restart('crash')
  t.strictSame([scene.listed, await scene.offsets()], ['consumer Stable', [1]])
})

test('a consumer group is not converted to classic if it is too large for a classic group record', async t => {
  const { scene, old, modern } = await mixed()
  scene.surroundings.configure({ 'message.max.bytes': 100, 'group.consumer.assignment.interval.ms': 0 })
  await modern.beat({ memberEpoch: -1 })
  await old.beat()
  t.strictSame([scene.listed, old.partitions], ['consumer Stable', [0, 1, 2, 3]])
})

test("SyncGroup after a conversion may name any of the member's protocols", async t => {
  const { scene, old } = await mixed('bidirectional', { preferred: 'range' })
  await old.join()
  const sync = async (protocolName: string) => {
    const member = { groupId: 'g', memberId: old.memberId, generationId: old.generationId, groupInstanceId: null }
    const request = { ...member, protocolType: 'consumer', protocolName, assignments: [] }
    const response = await scene.done(scene.coordinator.syncGroup(request))
    return [response.errorCode, response.protocolName]
  }
  t.strictSame(await sync('sticky'), [E.NONE, 'sticky'])
  t.strictSame(await sync('other'), [E.INCONSISTENT_GROUP_PROTOCOL, null])
})

test('DescribeGroups shows no assignment while a classic group rebalances', async t => {
  const scene = await Scene.open({})
  await new ClassicConsumer(scene).join()
  const shown = () => {
    const [group] = scene.coordinator.describeGroups(['g'], 6)
    return [group!.groupState, group!.members.some(each => each.memberAssignment.length > 0)]
  }
  t.strictSame(shown(), ['Stable', true])
  void new ClassicConsumer(scene).join()
  t.strictSame(shown(), ['PreparingRebalance', false])
})
