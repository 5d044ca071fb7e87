// A real broker with a small heap refuses what does not fit, goes on, and starts again on what it has accepted.
import { test } from 'tap'
import { connect } from '../../clients/connection.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { fetch } from '../../protocol/messages/fetch.ts'
import { produce } from '../../protocol/messages/produce.ts'
import { buildBatch } from '../../protocol/records/builder.ts'
import { upTo } from '../broker/limits/fixture.ts'
import { longOnly } from '../form.ts'
import { BrokerProcess } from '../harness/broker-process.ts'
import { temporaryDirectory } from '../harness/directories.ts'

const PARTITIONS = 50
const PRODUCERS = 2500

test('many producers and a huge Fetch do not end a broker with a heap of 64 MiB', longOnly, async t => {
  const directory = temporaryDirectory()
  const options = {
    directory,
    nodeOptions: ['--max-old-space-size=64'],
    set: { 'moldau.topics': `clicks:${PARTITIONS}` }
  }
  let broker = await BrokerProcess.start(options)
  const kill = async (): Promise<void> => {
    broker.child.kill('SIGKILL')
    await broker.ended
  }
  t.teardown(async () => {
    await kill()
  })
  let client = await connect('127.0.0.1', broker.port)
  const write = async (producerId: number): Promise<number | undefined> => {
    const click = { timestamp: Date.now(), key: null, value: null }
    const records = buildBatch({ producerId, producerEpoch: 0, baseSequence: 0, records: [click] })
    const topicData = [{ name: 'clicks', partitionData: upTo(PARTITIONS).map(index => ({ index, records })) }]
    const { responses } = await client.send(produce, 9, { acks: -1, timeoutMs: 30_000, topicData })
    return responses[0]?.partitionResponses[0]?.baseOffset
  }
  for (let first = 0; first < PRODUCERS; first += 100) await Promise.all(upTo(100).map(index => write(first + index)))
  const topics = [{ topic: 'clicks', partitions: upTo(500_000).map(partition => ({ partition, fetchOffset: 0 })) }]
  t.equal((await client.send(fetch, 12, { topics })).errorCode, ErrorCode.POLICY_VIOLATION)

  await kill()
  broker = await BrokerProcess.start(options)
  client = await connect('127.0.0.1', broker.port)
  t.strictSame([await write(7), await write(PRODUCERS)], [7, PRODUCERS], 'a repeated batch keeps its offset')
})
