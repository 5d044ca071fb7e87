// Writes the archives for data/coordinators.test.ts.

import assert from 'node:assert/strict'
import { join } from 'node:path'
import type { Transaction } from 'kafkajs'
import { freePort } from '../../harness/ports.ts'
import { type Broker, brokerIn, PASSWORD } from '../broker.ts'
import { initProducer } from '../data/producer-epochs.ts'
import { committedOffsets, produce, range } from '../data/records.ts'
import { consumeVisits } from '../data/visits.ts'
import { imported } from '../package.ts'
import { eventuallyEquals } from '../retries.ts'
import { truncateJournaled, WITHOUT_CHECKPOINTS } from './power-failure.ts'
import type { Writer } from './workspace.ts'

async function runTransactions(broker: Broker): Promise<void> {
  const begin = async (transactionalId: string, ...values: string[]): Promise<Transaction> => {
    const producer = await broker.producer({ transactionalId, transactionTimeout: 900_000 })
    const transaction = await producer.transaction()
    await transaction.send({ topic: 'payments', messages: values.map(value => ({ value })) })
    return transaction
  }
  const first = await begin('teller-1', 'paid 1', 'paid 2')
  await first.sendOffsets({
    consumerGroupId: 'ledger',
    topics: [{ topic: 'jobs', partitions: [{ partition: 0, offset: '3' }] }]
  })
  await first.commit()
  await (await begin('teller-2', 'aborted')).abort()
  await begin('teller-3', 'left open')
  await (await begin('teller-4', 'paid 3')).commit()
}

async function processSomeJobs(broker: Broker): Promise<void> {
  const { queue } = await imported('moldau')
  await broker.ok('produce jobs', 'accepted\nrejected\nreleased\nuntouched\n')
  await broker.ok('group configure kitchen --dead-letters --deliveries 7')
  for await (const job of queue('jobs', { group: 'kitchen', bootstrap: broker.bootstrap })) {
    if (job.text === 'released') break
    if (job.text === 'accepted') await job.accept()
    else await job.reject()
  }
}

export const writeCoordinators: Writer = async (t, workspace) => {
  const { directory } = workspace
  const logDirs = ['a', 'b']
  const broker = await brokerIn(t, directory, { logDirs, settings: WITHOUT_CHECKPOINTS, saslPort: await freePort() })
  await broker.ok('topic create payments jobs small -p 1')
  await runTransactions(broker)
  await processSomeJobs(broker)
  await eventuallyEquals(t, () => broker.ok('consume dlq.kitchen --exit'), 'rejected\n')
  await broker.ok('user add alice --password-stdin', PASSWORD)
  await broker.ok('acl allow alice --producer --topic small')
  await broker.ok('quota set --user alice producer_byte_rate=5000000')
  const producer = await broker.producer({ idempotent: false })
  for (const offset of range(0, 50)) await producer.send({ topic: 'small', messages: [{ value: `s${offset}` }] })
  await broker.kill()
  const truncated = logDirs.flatMap(name => truncateJournaled(join(directory, name)))
  assert.ok(truncated.includes('small-0'), `the journals have only ${truncated}`)
  workspace.pack('coordinators-killed.tgz', ...logDirs)
}

/** The group commits an offset in partition 0. In partition 1 it starts at offset 3 and reads nothing. */
export const writeStartOffsets: Writer = async (t, workspace) => {
  const broker = await brokerIn(t, workspace.directory)
  await broker.ok('topic create visits -p 2')
  await produce(broker, 'visits', range(0, 3), { partition: 1 })
  const { consumer } = await consumeVisits(broker)
  await new Promise(resolve => consumer.on(consumer.events.FETCH, resolve))
  await produce(broker, 'visits', [0])
  await eventuallyEquals(t, async () => (await committedOffsets(broker, 'shop', 'visits'))[0], 1)
  await consumer.disconnect()
  await produce(broker, 'visits', [3, 4], { partition: 1 })
  await broker.stop()
  workspace.pack('start-offsets.tgz', 'data')
}

/** The coordinator is killed after it has raised a producer's epoch. The producer may have missed the response. */
export const writePreviousEpoch: Writer = async (t, workspace) => {
  const broker = await brokerIn(t, workspace.directory)
  const before = await initProducer(broker)
  const after = await initProducer(broker, before)
  t.equal(after.epoch, before.epoch + 1)
  await broker.kill()
  workspace.save('facts.json', { before, after })
  workspace.pack('previous-epoch.tgz', 'data', 'facts.json')
}
