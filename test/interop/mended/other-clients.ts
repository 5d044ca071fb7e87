// `moldau/kafkajs` shares a group with Java and librdkafka members: as the leader, as a follower, and in the consumer
// protocol.
import assert from 'node:assert/strict'
import type { Consumer } from 'kafkajs'
import { Kafka, logLevel } from '../../../clients/kafkajs/index.ts'
import { type Target, until } from '../frame/suite.ts'
import { type Group, groupIdOf, type ReadRange, type Stop, startMembers } from '../groups/group-members.ts'

const PARTITIONS = [0, 1, 2, 3, 4, 5]
const LIMIT_MS = 60_000

/** The members of one group each. Classic members have their client's default strategies. */
export const OTHER_CLIENTS: Record<string, readonly Group[]> = {
  'with classic Java and librdkafka members': [
    { name: 'range', client: 'java', strategy: 'RangeAssignor,CooperativeStickyAssignor' },
    { name: 'range', client: 'librdkafka', strategy: 'range,roundrobin' }
  ],
  'with a librdkafka member': [{ name: 'roundrobin', client: 'librdkafka', strategy: 'range,roundrobin' }],
  'with a Java member of the consumer protocol, and a librdkafka member': [
    { name: 'uniform', client: 'java' },
    { name: 'uniform', client: 'librdkafka', strategy: 'range,roundrobin' }
  ]
}

export async function checkOtherClients(target: Target, groups: readonly Group[]): Promise<void> {
  const topic = groupIdOf(target, groups[0]!.name)
  const kafka = new Kafka({ brokers: target.bootstrap.split(','), logLevel: logLevel.NOTHING })
  const admin = kafka.admin()
  const producer = kafka.producer({ idempotent: true })
  const stops: Stop[] = [() => admin.disconnect(), () => producer.disconnect()]
  const read = PARTITIONS.map(() => new Set<number>())
  const owners = new Map<number, string>()
  const crashes: Error[] = []
  let sent = 0
  let isLeader = false

  function note(owner: string, { partition, first, last }: Omit<ReadRange, 'group' | 'member'>): void {
    owners.set(partition, owner)
    for (let offset = first; offset <= last; offset++) read[partition]!.add(offset)
  }

  async function join(groupProtocol: 'classic' | 'consumer'): Promise<Consumer> {
    const consumer = kafka.consumer({ groupId: topic, groupProtocol, heartbeatInterval: 100 })
    stops.push(() => consumer.disconnect())
    consumer.on('consumer.crash', ({ payload }) => crashes.push(payload.error))
    consumer.on('consumer.group_join', ({ payload }) => {
      isLeader = payload.isLeader
    })
    await consumer.connect()
    await consumer.subscribe({ topic, fromBeginning: true })
    await consumer.run({
      eachMessage: async ({ partition, message: { offset } }) =>
        note('moldau', { partition, first: Number(offset), last: Number(offset) })
    })
    return consumer
  }

  async function untilShared(): Promise<void> {
    const clients = ['moldau', ...groups.map(each => each.client)]
    owners.clear()
    await until('each member reads an equal share', LIMIT_MS, async () => {
      assert.deepEqual(crashes, [])
      await producer.send({ topic, messages: PARTITIONS.map(partition => ({ partition, value: 'shared' })) })
      sent++
      const counts = clients.map(client => [...owners.values()].filter(owner => owner === client).length)
      return counts.every(count => count === PARTITIONS.length / clients.length) || undefined
    })
  }

  try {
    await admin.createTopics({ topics: [{ topic, numPartitions: PARTITIONS.length }] })
    await producer.connect()
    let own = await join('classic')
    for (const group of groups) {
      const onRead = (range: ReadRange) => note(group.client, range)
      stops.push(await startMembers({ target, topicOf: () => topic, groups: [group], count: 1, onRead }))
    }
    await untilShared()
    const isClassicGroup = groups.every(each => each.strategy !== undefined)
    assert.equal(isLeader, isClassicGroup)
    for (const protocol of ['classic', 'consumer', 'classic'] as const) {
      await own.disconnect()
      own = await join(protocol)
      await untilShared()
      assert.equal(isLeader, false)
    }
    await until('all records are read', LIMIT_MS, () => read.every(each => each.size === sent) || undefined)
  } finally {
    await Promise.all(stops.map(stop => stop()))
  }
}
