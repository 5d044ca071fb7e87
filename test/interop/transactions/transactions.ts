// Transactions of kafkajs and of the Java client: commit, abort, offsets of a group, and fencing. The checks run at
// transaction.version 2 and 0, because the Java client chooses its protocol according to this feature level.
import assert from 'node:assert/strict'
import { describeTransactions } from '../../../protocol/messages/describe-transactions.ts'
import { findCoordinator } from '../../../protocol/messages/find-coordinator.ts'
import { offsetFetch } from '../../../protocol/messages/offset-fetch.ts'
import { TRANSACTION_VERSION } from '../../../replication/controller/features/features.ts'
import { which } from '../../../scripts/kafka/process.ts'
import { missingTool } from '../../missing-tools.ts'
import { createTopics, sendToEach, setLevel } from '../frame/cluster-requests.ts'
import { type Checks, type Suite, until } from '../frame/suite.ts'
import {
  type CommittedReader,
  javaClient,
  kafkajsClient,
  kcatReader,
  type TransactionalProducer,
  type TransactionClient
} from '../frame/transaction-clients.ts'
import { noTools } from '../java/tools.ts'
import { checkAbortedReads } from './aborted-reads.ts'

export const transactionSettings: Record<string, string> = {
  'group.initial.rebalance.delay.ms': '0',
  'offsets.topic.num.partitions': '1',
  'transaction.state.log.num.partitions': '3',
  'log.cleaner.backoff.ms': '100'
}

export const transactions: Suite = {
  name: 'transactions',
  settings: transactionSettings,
  nodes: 3,
  async run(target, checks) {
    const { bootstrap, tools, kind, tag } = target
    const clients = [kafkajsClient(bootstrap)]
    if (tools === undefined) checks.skip('Java', noTools)
    else clients.push(await javaClient(bootstrap, tools))
    const readers: CommittedReader[] = [...clients]
    if (which('kcat') === undefined) checks.skip('librdkafka', missingTool('kcat'))
    else readers.push(kcatReader(bootstrap))
    try {
      for (const client of clients) await checkClient({ bootstrap, client, level: 2, tag }, checks)
      await checkAbortedReads(target, clients, readers, checks)
      if (kind === 'given') return checks.notApplicable('level 0', 'the features of a given broker are not changed')
      await setLevel(bootstrap, TRANSACTION_VERSION, 0)
      for (const client of clients) await checkClient({ bootstrap, client, level: 0, tag }, checks)
    } finally {
      for (const client of clients) await client.close()
    }
  }
}

export interface Trial {
  readonly bootstrap: string
  readonly client: TransactionClient
  /** The finalised transaction.version. */
  readonly level: number
  readonly tag: string
}

const nameOf = ({ tag, client, level }: Trial, word: string): string => `${tag}-${client.name}-${level}-${word}`

async function checkClient(trial: Trial, checks: Checks): Promise<void> {
  const prefix = `${trial.client.name} at level ${trial.level}`
  await checks.check(`${prefix}: commit and abort in two topics`, () => commitAndAbort(trial), { limitMs: 120_000 })
  await checks.check(`${prefix}: an offset counts only after its commit`, () => commitOffsets(trial))
  await checks.check(`${prefix}: a successor aborts the open transaction and fences its producer`, () => fence(trial))
}

async function transact(
  producer: TransactionalProducer,
  topics: string[],
  value: string,
  how: 'commit' | 'abort' = 'commit'
): Promise<void> {
  await producer.begin()
  for (const topic of topics) await producer.send(topic, value)
  await producer.end(how)
}

export async function commitAndAbort(trial: Trial): Promise<void> {
  const { bootstrap, client, level } = trial
  const id = nameOf(trial, 'ends')
  const topics = [`${id}-a`, `${id}-b`]
  await createTopics(bootstrap, topics)
  const producer = await client.producer(id)
  await transact(producer, topics, 'first')
  await transact(producer, topics, 'aborted', 'abort')
  const before = await epochOf(bootstrap, id)
  await transact(producer, topics, 'second')
  await transact(producer, topics, 'last')
  for (const topic of topics) assert.deepEqual(await client.read(topic, 0, 'last'), ['first', 'second'])
  const isRaised = (await epochOf(bootstrap, id)) > before
  assert.equal(isRaised, client.name === 'Java' && level === 2, 'only protocol 2 raises the epoch in each transaction')
}

function epochOf(bootstrap: string, id: string): Promise<number> {
  return until(`the coordinator of ${id}`, 60_000, async () => {
    const responses = await sendToEach(bootstrap, describeTransactions, 0, { transactionalIds: [id] })
    return responses.flatMap(each => each.transactionStates).find(each => each.errorCode === 0)?.producerEpoch
  })
}

async function commitOffsets(trial: Trial): Promise<void> {
  const { bootstrap, client } = trial
  const name = nameOf(trial, 'offsets')
  await createTopics(bootstrap, [name])
  const committed = (): Promise<number> =>
    until(`the coordinator of ${name}`, 60_000, async () => {
      await sendToEach(bootstrap, findCoordinator, 3, { key: name })
      const request = { groupId: name, topics: [{ name, partitionIndexes: [0] }] }
      const responses = await sendToEach(bootstrap, offsetFetch, 7, request)
      return responses.find(each => each.errorCode === 0)?.topics[0]?.partitions[0]?.committedOffset
    })
  const producer = await client.producer(name)
  for (const [offset, how] of [
    [5, 'commit'],
    [9, 'abort']
  ] as const) {
    const before = await committed()
    await producer.begin()
    await producer.send(name, how)
    await producer.sendOffset(name, name, offset)
    assert.equal(await committed(), before)
    await producer.end(how)
    // The next transaction can begin only when all markers are written.
    await transact(producer, [name], 'next')
    assert.equal(await committed(), 5)
  }
}

async function fence(trial: Trial): Promise<void> {
  const { bootstrap, client } = trial
  for (const attempt of ['send', 'commit']) {
    const name = nameOf(trial, `late-${attempt}`)
    await createTopics(bootstrap, [name])
    const old = await client.producer(name)
    await old.begin()
    await old.send(name, 'old')
    const successor = await client.producer(name)
    await transact(successor, [name], 'new')
    await assert.rejects(
      attempt === 'send' ? old.send(name, 'late') : old.end('commit'),
      /old epoch|ProducerFenced|InvalidProducerEpoch/
    )
    await transact(successor, [name], 'last')
    assert.deepEqual(await client.read(name, 0, 'last'), ['new'])
  }
}
