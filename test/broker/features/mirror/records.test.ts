// What a mirror does with records: offsets, gaps, transactions, refused writes, and sources that have lost something.
import { test } from 'tap'
import { askAny } from '../../../../clients/operations/mirror/requests.ts'
import { MIRRORED_PRODUCER_IDS } from '../../../../protocol/calls/mirror-description.ts'
import { ErrorCode } from '../../../../protocol/errors.ts'
import { createPartitions } from '../../../../protocol/messages/create-partitions.ts'
import { emptyBatch } from '../../../../protocol/records/empty-batch.ts'
import { OWN_PRODUCER_IDS } from '../../../../replication/metadata/mirror-state.ts'
import { until } from '../../../harness/waiting.ts'
import { deleteBefore, deleteTopic, leaderOf, Pair, Site, writeAt } from './fixture.ts'

test('records keep their offsets across gaps, and the log begins where the source begins', async t => {
  const pair = await Pair.start(t)
  const { source, target } = pair
  for (const name of ['gaps', 'cut', 'emptied', 'far']) await source.create(name)
  for (const offset of [3, 4, 900]) writeAt(source, 'gaps', offset, `k${offset}`)
  await source.write('cut', 'a=1', 'b=1')
  await source.write('cut', 'c=1', 'd=1', 'e=1')
  await source.write('emptied', 'a=1', 'b=1')
  const far = leaderOf(source, 'far')
  for (let at = 0; at < 5; at++) far.appendWithOffsets(emptyBatch(at * 1e9, (at + 1) * 1e9, far.leaderEpoch))
  await source.write('far', 'a=1')
  await deleteBefore(source, 'cut', 3)
  await deleteBefore(source, 'emptied', 2)
  await pair.create()
  const ends = { gaps: 901, cut: 5, emptied: 2, far: 5e9 + 1 }
  for (const [name, end] of Object.entries(ends)) await pair.copied(name, end)
  const starts = () => ['cut', 'emptied'].map(name => leaderOf(target, name).logStartOffset)
  await until(() => starts().join() === '3,2', 'the starts follow')
  await target.cluster.nodes[0]!.kill()
  await target.cluster.nodes[0]!.start()
  await source.write('emptied', 'c=1')
  await pair.copied('emptied', 3)
  t.strictSame(await target.read('gaps'), ['3 k3=v', '4 k4=v', '900 k900=v'])
  t.strictSame(await target.read('cut'), ['3 d=1', '4 e=1'])
  t.strictSame(await target.read('emptied'), ['2 c=1'])
  t.strictSame(await target.read('far'), ['5000000000 a=1'])
  await deleteBefore(source, 'cut', 4)
  await until(() => starts()[0] === 4, 'DeleteRecords follows')
})

test('a mirrored topic refuses changes, and a promotion aborts open transactions and opens it', async t => {
  const pair = await Pair.start(t)
  const { source, target } = pair
  await source.create('orders')
  const first = await source.transactional(t, 'first')
  const second = await source.transactional(t, 'second')
  await first.write('orders', 'a=committed')
  await first.producer.finish(true)
  await first.write('orders', 'b=aborted')
  await first.producer.finish(false)
  await second.write('orders', 'c=open')
  const early = await target.transactional(t, 'early')
  await pair.create()
  await pair.copied('orders', 5)
  t.equal(pair.partition('orders')?.openTransactions, 1)
  const ids = [...leaderOf(target, 'orders').log.producers.all()].map(each => each.producerId - MIRRORED_PRODUCER_IDS)
  t.strictSame(ids, [first.producer.identity.producerId, second.producer.identity.producerId])

  await t.rejects(target.write('orders', 'x=1'), /read-only copy kept by the mirror m.*POLICY_VIOLATION/)
  t.equal(await deleteBefore(target, 'orders', 1), ErrorCode.POLICY_VIOLATION)
  const topics = [{ name: 'orders', count: 2, assignments: null }]
  const grown = await target.remote.any(createPartitions, { topics, timeoutMs: 30_000 })
  t.equal(grown.results[0]?.errorCode, ErrorCode.POLICY_VIOLATION)
  const marker = { producerId: 7, producerEpoch: 0, commits: false, coordinatorEpoch: 0, transactionVersion: 0 }
  const write = async (producerId: number) => {
    const places = [{ name: 'orders', partitionIndexes: [0], leaderEpochs: [] }]
    return (await target.services.markerWriter.write({ ...marker, producerId }, places, () => true))[0]?.partitions[0]
      ?.errorCode
  }
  t.strictSame([await write(7), await write(MIRRORED_PRODUCER_IDS + 1)], [ErrorCode.NONE, ErrorCode.POLICY_VIOLATION])
  t.equal(leaderOf(target, 'orders').logEndOffset, 5, 'no marker has taken an offset')

  await pair.promote()
  await early.write('orders', 'd=new')
  await early.producer.finish(true)
  await source.write('orders', 'e=late')
  t.strictSame(await target.read('orders'), ['0 a=committed', '6 d=new'])
  t.ok((await target.transactional(t, 'late')).producer.identity.producerId >= OWN_PRODUCER_IDS)
})

test('a partition stops when the source has dropped records, until the loss is accepted', async t => {
  const pair = await Pair.start(t)
  const { source, target } = pair
  await source.create('orders')
  const { write, producer } = await source.transactional(t, 'open')
  await write('orders', 'a=1')
  await pair.create()
  await pair.copied('orders', 1)
  await pair.update({ isPaused: true })
  await producer.finish(true)
  await until(() => leaderOf(source, 'orders').lastStableOffset === 2, 'the marker is written')
  await source.write('orders', 'b=1')
  await source.write('orders', 'c=1')
  await deleteBefore(source, 'orders', 3)
  await pair.update({ isPaused: false })
  const { reason, endOffset } = await pair.stopped('orders')
  t.strictSame([reason, endOffset], ['the source has deleted the offsets 1 to 2 before they were copied', 1])
  await t.rejects(pair.promote(), /cannot be promoted without a loss/)
  await askAny(target.remote, { action: 'accept-losses', name: 'm' })
  await pair.copied('orders', 4)
  await until(() => leaderOf(target, 'orders').logStartOffset === 3, 'the start follows')
  t.strictSame(await target.read('orders'), ['3 c=1'], 'the transaction whose marker was dropped holds nobody back')
})

test('a topic that was deleted and made again stops for good, and is copied anew once it is deleted here', async t => {
  const pair = await Pair.start(t)
  const { source, target } = pair
  await source.create('orders')
  await source.write('orders', 'a=old')
  await pair.create()
  await pair.copied('orders', 1)
  await deleteTopic(source, 'orders')
  await until(() => pair.partition('orders')?.state === 'deleted', 'the deletion is seen')
  await source.create('orders')
  await source.write('orders', 'a=new', 'b=new')
  await source.commit('billing', 'orders', 1)
  t.equal((await pair.stopped('orders')).stop?.reason, 'recreated')
  await pair.refreshed()
  t.strictSame([await target.read('orders'), await target.offsets('billing')], [['0 a=old'], []])
  await deleteTopic(target, 'orders')
  await pair.copied('orders', 2)
  t.strictSame(await target.read('orders'), ['0 a=new', '1 b=new'])
})

test('a source with other records at the same offsets stops the partition, also after a restart', async t => {
  const pair = await Pair.start(t)
  const { source, target } = pair
  await source.create('orders')
  await source.write('orders', 'a=1')
  await source.write('orders', 'b=old')
  await pair.create()
  await pair.copied('orders', 2)
  await target.cluster.nodes[0]!.kill()
  const partition = leaderOf(source, 'orders')
  const { leaderEpoch } = partition
  partition.resign(leaderEpoch, -1)
  await partition.changeLog(log => log.truncateTo(1))
  await source.cluster.nodes[0]!.stop()
  await source.cluster.nodes[0]!.start()
  await source.write('orders', 'b=new')
  await source.write('orders', 'c=new')
  await target.cluster.nodes[0]!.start()
  t.equal((await pair.stopped('orders')).stop?.reason, 'truncated')
  await pair.refreshed()
  await deleteBefore(source, 'orders', 2)
  await target.cluster.nodes[0]!.kill()
  await target.cluster.nodes[0]!.start()
  await pair.refreshed()
  t.equal((await pair.stopped('orders')).stop?.reason, 'truncated', 'although nothing is left to compare')
  t.strictSame(await target.read('orders'), ['0 a=1', '1 b=old'])
})

test('a mirror of a mirror keeps the offsets, and the producer ids of all three clusters apart', async t => {
  const pair = await Pair.start(t)
  await pair.source.create('orders')
  const ofFirst = await pair.source.transactional(t, 'one')
  await ofFirst.write('orders', 'a=aborted')
  const ofSecond = await pair.target.transactional(t, 'one')
  await pair.create()
  await pair.promote()
  await ofSecond.write('orders', 'b=committed')
  await ofSecond.producer.finish(true)
  const onward = new Pair(pair.target, await Site.start(t, null))
  await onward.create()
  await onward.copied('orders', 4)
  t.strictSame(await onward.target.read('orders'), ['2 b=committed'])
  const ids = [...leaderOf(onward.target, 'orders').log.producers.all()].map(each => each.producerId)
  t.strictSame(ids, [
    ofFirst.producer.identity.producerId + 2 * MIRRORED_PRODUCER_IDS,
    ofSecond.producer.identity.producerId + MIRRORED_PRODUCER_IDS
  ])
})
