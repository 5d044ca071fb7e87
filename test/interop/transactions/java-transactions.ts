// Runs kafka-transactions on committed, aborted, open and hanging transactions, and kafka-dump-log on their files.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import type { Tools } from '../../../scripts/kafka/tools.ts'
import { coordinated } from '../differential/groups.ts'
import { Stage } from '../differential/stage.ts'
import { TIMEOUT_MS, WireProducer } from '../differential/wire-producer.ts'
import type { Checks, Suite, Target } from '../frame/suite.ts'
import { dump, filesOf } from '../java/files.ts'
import { callOf, lines, noTools } from '../java/tools.ts'

type Producers = Record<'committed' | 'aborted' | 'open' | 'hanging' | 'terminated', WireProducer>

export const javaTransactions: Suite = {
  name: 'java-transactions',
  unhealthy: 'the broker is stopped with an open transaction, to read its files',
  settings: {
    'offsets.topic.num.partitions': '1',
    'transaction.state.log.num.partitions': '1',
    // Without verification, a producer can begin a transaction that no coordinator knows.
    'transaction.partition.verification.enable': 'false',
    // The records have old timestamps, because find-hanging reports only old transactions.
    'log.retention.ms': '-1',
    'producer.id.expiration.check.interval.ms': '2147483647'
  },
  async run(target, checks) {
    const { tools, nodes } = target
    if (tools === undefined) return checks.skip('all', noTools)
    if (nodes[0] === undefined || nodes.length > 1)
      return checks.notApplicable('all', 'this suite needs one broker of its own')
    const stage = new Stage(target.bootstrap, target.tag)
    const producers = await write(stage)
    await checkTool(target, tools, producers, checks)
    await stage.close()
    // A broker that stops writes a snapshot of its producers.
    await nodes[0].stop()
    await checkFiles(nodes[0].dataDirectory, target.tag, tools, producers, checks)
  }
}

/** The transactions begin at the offsets 0, 2, 4, 5 and 6 of the topic `stage.tag`. */
async function write(stage: Stage): Promise<Producers> {
  const topic = stage.tag
  await stage.createTopic(topic)
  const committed = await new WireProducer(stage, 'committed', 2).init()
  await committed.write(topic, 'committed')
  await committed.commitOffset(await coordinated(stage), topic, 77)
  await committed.end('commit')
  const aborted = await new WireProducer(stage, 'aborted').init()
  await aborted.write(topic, 'aborted')
  await aborted.end('abort')
  const open = await new WireProducer(stage, 'open', 2).init()
  await open.write(topic, 'open')
  const hanging = await new WireProducer(stage, 'hanging').init()
  await hanging.writeWithoutAdding(topic, 'hanging')
  const terminated = await new WireProducer(stage, 'terminated', 2).init()
  await terminated.write(topic, 'terminated')
  return { committed, aborted, open, hanging, terminated }
}

async function checkTool(target: Target, tools: Tools, producers: Producers, checks: Checks): Promise<void> {
  const { tag } = target
  const partition = `--topic ${tag} --partition 0`
  const call = (args: string): Promise<string> => callOf(target, tools)('kafka-transactions', args)
  const table = async (args: string, ...columns: string[]): Promise<string[]> => {
    const [head = [], ...rows] = lines(await call(args))
      .filter(line => line.includes('\t'))
      .map(line => line.split(/\s+/))
    return rows.map(row => columns.map(name => row[head.indexOf(name)]).join(' ')).sort()
  }
  const openOffsets = async (): Promise<string[]> =>
    (await table(`describe-producers ${partition}`, 'CurrentTransactionStartOffset')).filter(each => each !== 'None')
  await checks.check('list, also with a pattern', async () => {
    const states = [
      'aborted CompleteAbort',
      'committed CompleteCommit',
      'hanging Empty',
      'open Ongoing',
      'terminated Ongoing'
    ]
    assert.deepEqual(
      await table('list', 'TransactionalId', 'TransactionState'),
      states.map(each => `${tag}-${each}`)
    )
    assert.deepEqual(await table('list --transactional-id-pattern .*-op.n', 'TransactionalId'), [`${tag}-open`])
  })
  await checks.check('describe', async () => {
    const columns = ['ProducerId', 'TransactionState', 'TransactionTimeoutMs', 'TopicPartitions']
    const expected = `${producers.open.identity.producerId} Ongoing ${TIMEOUT_MS} ${tag}-0`
    assert.deepEqual(await table(`describe --transactional-id ${tag}-open`, ...columns), [expected])
  })
  await checks.check('describe-producers', async () => assert.deepEqual(await openOffsets(), ['4', '5', '6']))
  await checks.check('find-hanging, abort', async () => {
    assert.deepEqual(await table('find-hanging --broker-id 1', 'Topic', 'StartOffset'), [`${tag} 5`])
    await call(`abort ${partition} --start-offset 5`)
    assert.deepEqual(await table('find-hanging --broker-id 1', 'Topic'), [])
    assert.deepEqual(await openOffsets(), ['4', '6'])
  })
  await checks.check('forceTerminateTransaction', async () => {
    await call(`forceTerminateTransaction --transactionalId ${tag}-terminated`)
    assert.equal(await producers.terminated.settledState(), 'Empty')
    assert.deepEqual(await openOffsets(), ['4'])
  })
}

async function checkFiles(
  directory: string,
  topic: string,
  tools: Tools,
  producers: Producers,
  checks: Checks
): Promise<void> {
  const read = async (name: string, ending: string, ...flags: string[]): Promise<string> => {
    const text = await dump(tools, filesOf(join(directory, `${name}-0`), ending), ...flags)
    assert.doesNotMatch(text, /isvalid: false|Error at offset|Failed to decode/i)
    return text
  }
  const found = (text: string, pattern: RegExp): string[] =>
    Array.from(text.matchAll(pattern), match => match.slice(1).join(' '))
  const idOf = (name: keyof Producers): number => producers[name].identity.producerId
  await checks.check('dump-log: markers', async () => {
    const markers = found(await read(topic, '.log', '--deep-iteration'), /offset: (\d+) .*endTxnMarker: (\w+)/g)
    assert.deepEqual(markers, ['1 COMMIT', '3 ABORT', '7 ABORT', '8 ABORT'])
  })
  await checks.check('dump-log: the index of aborted transactions', async () => {
    const entry = /producerId: (\d+) firstOffset: (\d+) lastOffset: (\d+) lastStableOffset: (\d+)/g
    const expected = [`${idOf('aborted')} 2 3 4`, `${idOf('hanging')} 5 7 4`, `${idOf('terminated')} 6 8 4`]
    assert.deepEqual(found(await read(topic, '.txnindex'), entry), expected)
  })
  await checks.check('dump-log: the open transaction in the producer snapshot', async () => {
    const entry = /producerId: (\d+) .*currentTxnFirstOffset: OptionalLong\[(\d+)\]/g
    assert.deepEqual(found(await read(topic, '09.snapshot'), entry), [`${idOf('open')} 4`])
  })
  await checks.check('dump-log: __transaction_state with the decoder', async () => {
    const text = await read('__transaction_state', '.log', '--transaction-log-decoder')
    const statesOf = (name: string): string =>
      found(text, new RegExp(`"${topic}-${name}".*"transactionStatus":"(\\w+)"`, 'g')).join(' ')
    assert.deepEqual(
      ['committed', 'aborted', 'open'].map(statesOf),
      [
        'Empty Ongoing Ongoing PrepareCommit CompleteCommit',
        'Empty Ongoing PrepareAbort CompleteAbort',
        'Empty Ongoing'
      ],
      text
    )
    assert.ok(text.includes(`{"topic":"${topic}","partitionIds":[0]}`), text)
  })
  await checks.check('dump-log: a transactional offset and its marker', async () => {
    const text = await read('__consumer_offsets', '.log', '--offsets-decoder')
    assert.match(text, /isTransactional: true.*\n.*"offset":77[\s\S]*endTxnMarker: COMMIT/)
  })
}
