// `verify` while the clusters change.
import { test } from 'tap'
import { verifyMirror } from '../../../../clients/operations/mirror/verify.ts'
import { buildBatch } from '../../../../protocol/records/builder.ts'
import { leaderOf, Pair } from './fixture.ts'

for (const side of ['source', 'target'] as const) {
  test(`a comparison outlasts a leader of the ${side}`, async t => {
    const pair = await Pair.start(t, { brokers: 3, sourceBrokers: 3 })
    await pair.source.create('orders', {}, 3)
    for (let at = 0; at < 6; at++) await pair.source.write('orders', `a=${'x'.repeat(500_000)}`)
    await pair.create()
    await pair.copied('orders', 6)
    await pair.update({ rate: 1000 })
    let onProgress = (): void => {}
    const begun = new Promise<void>(resolve => (onProgress = resolve))
    const verified = verifyMirror(pair.target.remote, 'm', { onProgress })
    await begun
    const site = pair[side]
    await site.cluster.kill(site.services.metadata.image.partition(site.idOf('orders'), 0)!.leader)
    await pair.target.remote.persist(() => pair.update({ rate: -1 }))
    const { differences, unchecked, records } = await verified
    t.strictSame([differences, unchecked, records], [[], [], 6])
  })
}

test('it is no difference that the copy deletes expired records first', async t => {
  const pair = await Pair.start(t)
  await pair.source.create('orders')
  const partition = leaderOf(pair.source, 'orders')
  const records = [1, Date.now()].map(timestamp => ({ timestamp, key: null, value: null }))
  partition.appendWithOffsets(buildBatch({ partitionLeaderEpoch: partition.leaderEpoch, records }))
  await pair.create()
  await pair.copied('orders', 2)
  leaderOf(pair.target, 'orders').deleteRecordsBefore(1)
  t.strictSame(await pair.differences(), [])
  leaderOf(pair.target, 'orders').deleteRecordsBefore(2)
  t.strictSame(await pair.differences(), ['records: orders-0: the offsets 0 to 1 are deleted only here'])
})

test('a gap directly before an open transaction of the source is no failure', async t => {
  const pair = await Pair.start(t)
  await pair.source.create('orders')
  const partition = leaderOf(pair.source, 'orders')
  const batch = {
    partitionLeaderEpoch: partition.leaderEpoch,
    records: [{ timestamp: Date.now(), key: null, value: null }]
  }
  const open = { producerId: 7, producerEpoch: 0, baseSequence: 0, transactional: true }
  partition.appendWithOffsets(buildBatch(batch))
  partition.appendWithOffsets(buildBatch({ ...batch, ...open, baseOffset: 5 }))
  await pair.create()
  await pair.copied('orders', 6)
  const { differences, unchecked, records } = await verifyMirror(pair.target.remote, 'm', {})
  t.strictSame({ differences, unchecked, records }, { differences: [], unchecked: [], records: 1 })
})
