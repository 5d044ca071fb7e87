// The stored state of transactions, share groups and consumer groups, and users with their ACLs and quotas.

import type { Test } from 'tap'
import { freePort } from '../../harness/ports.ts'
import { until } from '../../harness/waiting.ts'
import { type Broker, brokerIn } from '../broker.ts'
import { imported } from '../package.ts'
import { releasedFiles } from '../released-files.ts'
import { eventuallyEquals } from '../retries.ts'
import { SMALL } from '../settings.ts'
import { linesOf } from '../shell.ts'
import { factsIn, testEach } from './archives.ts'
import { type IdAndEpoch, initProducer } from './producer-epochs.ts'
import { committedOffsets, range } from './records.ts'
import { consumeVisits } from './visits.ts'

async function checkTransactions(t: Test, broker: Broker): Promise<void> {
  // A new producer with the same id aborts the open transaction, unless it has already timed out.
  const successor = await broker.producer({ transactionalId: 'teller-3' })
  await successor.transaction()
  const consumer = await broker.connect(broker.kafka().consumer({ groupId: 'check', maxWaitTimeInMs: 100 }))
  const values: string[] = []
  await consumer.subscribe({ topic: 'payments', fromBeginning: true })
  await consumer.run({
    eachMessage: async ({ message }) => {
      values.push(String(message.value))
    }
  })
  await until(() => values.includes('paid 3'))
  t.strictSame(values, ['paid 1', 'paid 2', 'paid 3'])
  t.strictSame(await committedOffsets(broker, 'ledger', 'jobs'), [3])
}

async function checkShareGroup(t: Test, broker: Broker): Promise<void> {
  const { queue } = await imported('moldau')
  const texts: string[] = []
  for await (const job of queue('jobs', { group: 'kitchen', bootstrap: broker.bootstrap })) {
    texts.push(job.text)
    await job.accept()
    if (texts.length === 2) break
  }
  t.strictSame(texts.sort(), ['released', 'untouched'])
  t.equal(await broker.ok('consume dlq.kitchen --from start --exit'), 'rejected\n')
  t.match(await broker.ok('config get group:kitchen share.delivery.count.limit'), /\b7\b/)
}

async function checkUser(t: Test, broker: Broker): Promise<void> {
  const alice = await broker.producerOfAlice()
  await alice.send({ topic: 'small', messages: [{ value: 'allowed' }] })
  await t.rejects(alice.send({ topic: 'payments', messages: [{ value: 'denied' }] }), /authoriz/i)
  t.match(await broker.ok('quota list -o json'), /5000000/)
}

const KILLED = releasedFiles('coordinators-killed.tgz', '0.2.0')
const START_OFFSETS = releasedFiles('start-offsets.tgz', '0.4.0')

testEach(
  KILLED,
  'the journal, transactions, a share group and a user, in two log directories',
  async (t, directory) => {
    const broker = await brokerIn(t, directory, { logDirs: ['a', 'b'], saslPort: await freePort() })
    const journaled = range(0, 50).map(offset => `s${offset}`)
    t.strictSame(linesOf(await broker.ok('consume small --from start --exit')), journaled)
    await checkTransactions(t, broker)
    await checkShareGroup(t, broker)
    await checkUser(t, broker)
  }
)

testEach(
  START_OFFSETS,
  'without a committed offset, a kafkajs group resumes where it started',
  async (t, directory) => {
    const { received } = await consumeVisits(await brokerIn(t, directory))
    await eventuallyEquals(t, () => received, ['1@3', '1@4'])
  }
)

testEach(releasedFiles('previous-epoch.tgz', '0.8.0'), 'a repeated request is not fenced', async (t, directory) => {
  const { before, after } = factsIn<Record<'before' | 'after', IdAndEpoch>>(directory)
  // The transactional id must not expire during the test.
  const settings = { ...SMALL, 'transaction.remove.expired.transaction.cleanup.interval.ms': 2_000_000_000 }
  t.strictSame(await initProducer(await brokerIn(t, directory, { settings }), before), after)
})
