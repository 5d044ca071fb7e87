// A replica of a compacted topic learns of every deletion, however long it was away.
import { test } from 'tap'
import type { SimNode } from '../../../clients/simulate/world/node.ts'
import { SimulatedCluster } from '../../../clients/simulate/world/world.ts'
import { batchesOf } from '../../../protocol/records/batch.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { decodeRecords } from '../../../protocol/records/records.ts'

const SETTINGS = {
  'cleanup.policy': 'compact',
  'delete.retention.ms': 100,
  'segment.ms': 50,
  'min.cleanable.dirty.ratio': 0
}

test('tombstones stay while a replica is out of sync, and go afterwards', async t => {
  const world = new SimulatedCluster({ seed: 1, brokers: 3, settings: { 'log.cleaner.backoff.ms': 100 } })
  t.teardown(() => world.end())
  await world.start()
  const configs = Object.entries(SETTINGS).map(([name, value]) => ({ name, value: String(value) }))
  const topics = [{ name: 'table', numPartitions: 1, replicationFactor: 3, configs }]
  const created = await world.until(world.node(1).services!.channel.createTopics({ topics, timeoutMs: 5000 }), 5000)
  t.equal(created.topics[0]!.errorCode, 0)
  await world.run(500)
  const { topicId } = world.node(1).services!.metadata.image.topicsByName.get('table')!
  const replicaOn = (node: SimNode) => node.services!.partitions.get(topicId, 0)!
  const leader = world.nodes.find(node => node.services!.partitions.locate('table', null, 0).partition)!
  const away = world.nodes.find(node => node !== leader)!
  const write = async (key: string, value: Buffer | null, times = 1): Promise<void> => {
    for (let count = 0; count < times; count++) {
      const timestamp = leader.services!.clock.nowMs()
      replicaOn(leader).append(buildBatch({ records: [{ timestamp, key: Buffer.from(key), value }] }))
      await world.run(200)
    }
  }
  const valuesOfKey = async (node: SimNode): Promise<(string | null)[]> => {
    const { log, highWatermark: upto } = replicaOn(node)
    const values: (string | null)[] = []
    for (let from = 0; from < upto;) {
      const read = await world.until(
        Promise.resolve(log.read(from, { upto, maxBytes: 1e6, minOneMessage: true })),
        1000
      )
      const bytes = Buffer.concat(read.records)
      const records = [...batchesOf(bytes)].flatMap(at => [...decodeRecords(bytes, at)])
      for (const { key, value } of records) if (String(key) === 'key') values.push(value && String(value))
      from = read.endOffset
    }
    return values
  }
  await write('key', Buffer.from('value'))
  await world.until(away.stop(), 5000)
  await write('key', null)
  await write('other', Buffer.from('value'), 10)
  t.strictSame(await valuesOfKey(leader), [null])
  await world.start()
  await write('other', Buffer.from('value'), 10)
  t.strictSame([await valuesOfKey(leader), await valuesOfKey(away)], [[], []])
})
