// Unclean elections on the whole controller. Broker 2 had the only in-sync replica and is gone; brokers 3 and 4 are asked
// where their logs end.
import assert from 'node:assert/strict'
import { Duplex } from 'node:stream'
import { type Test, test } from 'tap'
import { type Network, nodeNetwork } from '../../../broker/net/network.ts'
import { encodeResponse } from '../../../protocol/frame.ts'
import { listOffsets } from '../../../protocol/messages/list-offsets.ts'
import { recordFor } from '../../../replication/controller/decision.ts'
import { ANSWERS_MS } from '../../../replication/controller/elections/best-log.ts'
import { shows } from '../../harness/shows.ts'
import { Node, otherBroker, signOfLife, turns } from './fixture.ts'

type Log = readonly [lastEpoch: number, endOffset: number]

/** A longer step of the clock would count as a stall of the controller. */
async function pass({ clock }: Node, ms: number): Promise<void> {
  for (let passedMs = 0; passedMs < ms; passedMs += 50) clock.advance(50)
  await turns()
}

async function withoutLeader(t: Test, o: { isAutomatic?: boolean; absent?: number; network?: Network } = {}) {
  const node = new Node({ set: ['broker.session.timeout.ms=60000'] })
  node.network = o.network ?? node.network
  const life = await node.start()
  t.teardown(() => life.stop())
  const { controller } = life
  const epochs = new Map<number, number>()
  for (const id of [2, 3, 4]) epochs.set(id, await otherBroker(t, life, id))
  const beat = (brokerId: number, more: Partial<Parameters<typeof signOfLife>[1]> = {}) =>
    signOfLife(life, { brokerId, brokerEpoch: epochs.get(brokerId) ?? -1, ...more })
  for (const id of epochs.keys()) await beat(id)
  const configs = [{ name: 'unclean.leader.election.enable', value: String(o.isAutomatic ?? false) }]
  const assignments = [{ partitionIndex: 0, brokerIds: [2, 3, 4] }]
  const topics = [{ name: 'a', numPartitions: -1, replicationFactor: -1, assignments, configs }]
  const [{ topicId } = assert.fail()] = await controller.createTopics({ topics, validateOnly: false })
  const id = { topicId, partitionId: 0 }
  await controller.decide(image => ({
    records: [recordFor(image)('PartitionChangeRecord', { ...id, isr: [2] })],
    response: null
  }))
  if (o.absent !== undefined) await beat(o.absent, { wantFence: true })
  await beat(2, { wantFence: true })
  /** Resolves when all that the controller has begun to decide is committed. */
  const leader = async (): Promise<number | undefined> => {
    await turns()
    await controller.decide(() => ({ records: [], response: null }))
    return life.image.partition(topicId, 0)?.leader
  }
  const answer = async (brokerId: number, [lastEpoch, endOffset]: Log): Promise<void> => {
    t.strictSame((await beat(brokerId)).askedLogEnds, [id])
    await beat(brokerId, { logEnds: [{ ...id, lastEpoch, endOffset, details: [] }] })
  }
  const elect = () => controller.electLeaders({ electionType: 1, topicPartitions: [{ topic: 'a', partitions: [0] }] })
  return { node, controller, beat, answer, elect, leader }
}

test('an unclean election takes the highest last epoch, then the highest end offset, and is counted and logged', async t => {
  const cases: [of3: Log, of4: Log, leader: number][] = [
    [[-1, 0], [0, 50], 4],
    [[1, 40], [1, 50], 4],
    [[1, 90], [2, 50], 4],
    [[2, 50], [1, 90], 3],
    [[2, 50], [-1, 90], 4],
    [[-1, -1], [-1, 0], 4],
    [[1, 50], [1, 50], 3]
  ]
  for (const [index, [of3, of4, elected]] of cases.entries()) {
    const isAutomatic = index % 2 === 0
    const { node, controller, answer, elect, leader } = await withoutLeader(t, { isAutomatic })
    const electing = isAutomatic ? null : elect()
    await answer(3, of3)
    t.equal(await leader(), -1)
    await answer(4, of4)
    await electing
    t.equal(await leader(), elected, `${of3} against ${of4}`)
    t.equal(controller.uncleanElections, 1)
    const logged = node.lines.filter(line => line.includes('unclean-election')).map(line => JSON.parse(line))
    shows(t, logged, [{ level: 'warn', topic: 'a', partition: 0, leader: elected }])
  }
})

test('a replica that does not answer in time goes after one with records, and before an empty one', async t => {
  for (const [endOffset, elected] of [
    [5, 3],
    [0, 4]
  ] as const) {
    const { node, answer, leader } = await withoutLeader(t, { isAutomatic: true })
    await answer(3, [0, endOffset])
    await pass(node, ANSWERS_MS)
    t.equal(await leader(), elected)
  }
})

test('an automatic election waits for an absent broker only while the live replicas are empty', async t => {
  const returning = await withoutLeader(t, { isAutomatic: true, absent: 4 })
  await returning.answer(3, [-1, 0])
  t.equal(await returning.leader(), -1)
  await returning.answer(4, [0, 50])
  t.equal(await returning.leader(), 4)

  const gone = await withoutLeader(t, { isAutomatic: true, absent: 4 })
  await gone.answer(3, [-1, 0])
  await pass(gone.node, ANSWERS_MS)
  t.equal(await gone.leader(), 3)

  const filled = await withoutLeader(t, { isAutomatic: true, absent: 4 })
  await filled.answer(3, [0, 1])
  t.equal(await filled.leader(), 3)
})

test('a broker whose heartbeats lack the answers is asked with ListOffsets', async t => {
  const connect = () => {
    const topics = [{ name: 'a', partitions: [{ partitionIndex: 0, offset: 90 }] }]
    const stream = new Duplex({
      read() {},
      write(_request, _encoding, done) {
        stream.push(Buffer.concat(encodeResponse(listOffsets, 6, 0, { topics })))
        done()
      }
    })
    setImmediate(() => stream.emit('connect'))
    return stream as unknown as ReturnType<Network['connect']>
  }
  const { beat, answer, elect, leader } = await withoutLeader(t, { network: { ...nodeNetwork, connect } })
  const electing = elect()
  await answer(3, [7, 50])
  t.strictSame((await beat(4, { logEnds: null })).askedLogEnds, [])
  await electing
  t.equal(await leader(), 4)
})
