// Kafka's reassignment tool with a throttle, and consumers reading from the follower in their rack.
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Kafka, logLevel } from 'kafkajs'
import { Kafka as OwnKafka } from '../../../clients/kafkajs/index.ts'
import { parseAddresses } from '../../../clients/operations/requests/addresses.ts'
import { Remote } from '../../../clients/operations/requests/remote.ts'
import { describeCluster } from '../../../protocol/messages/describe-cluster.ts'
import { run, which } from '../../../scripts/kafka/process.ts'
import type { Tools } from '../../../scripts/kafka/tools.ts'
import { missingTool } from '../../missing-tools.ts'
import { type Checks, type Suite, type Target, until } from '../frame/suite.ts'
import { callOf, javaSettings, lines, noTools, produce } from '../java/tools.ts'

export const replicas: Suite = {
  name: 'replicas',
  nodes: 3,
  settings: { ...javaSettings, 'replica.selector.class': 'org.apache.kafka.common.replica.RackAwareReplicaSelector' },
  async run(target, checks) {
    const { tools } = target
    if (tools === undefined) return checks.skip('all', noTools)
    if (target.kind !== 'moldau')
      return checks.notApplicable('all', 'the checks need the racks and the counters of moldau')
    await checks.check('reassign-partitions: --throttle holds a move back, and --verify removes it', () =>
      checkThrottle(target, tools)
    )
    await checkNearest(target, tools, checks)
  }
}

async function checkThrottle(target: Target, tools: Tools): Promise<void> {
  const call = callOf(target, tools)
  const topic = `${target.tag}-throttled`
  await call('kafka-topics', `--create --topic ${topic} --replica-assignment 1`)
  await produce(target, tools, topic, 20_000)
  const plan = join(target.scratch, 'throttled.json')
  writeFileSync(plan, JSON.stringify({ version: 1, partitions: [{ topic, partition: 0, replicas: [2] }] }))
  const reassign = (args: string) => call('kafka-reassign-partitions', `--reassignment-json-file ${plan} ${args}`)
  await reassign('--execute --throttle 1')
  await produce(target, tools, topic, 10)
  assert.match(await reassign('--verify'), /is still in progress/)
  await reassign('--execute --additional --throttle 10000000')
  await until('the move is complete', 30_000, async () => /is completed/.test(await reassign('--verify')) || undefined)
  for (const entity of ['--broker 1', '--broker 2', `--topic ${topic}`]) {
    assert.doesNotMatch(await call('kafka-configs', `--describe ${entity}`), /replication\.throttled/)
  }
  // `doctor` warns of a topic with one replica.
  await call('kafka-topics', `--delete --topic ${topic}`)
}

async function checkNearest(target: Target, tools: Tools, checks: Checks): Promise<void> {
  const call = callOf(target, tools)
  const topic = `${target.tag}-nearest`
  await call('kafka-topics', `--create --topic ${topic} --replica-assignment 1:2:3`)
  await writeTransactions(target, topic)
  await checks.check('the Java consumer reads only committed records, from the follower in its rack', async () => {
    const range = `--topic ${topic} --partition 0 --offset earliest --max-messages 2`
    const args = `${range} --isolation-level read_committed --consumer-property client.rack=RACK2`
    assert.deepEqual(lines(await call('kafka-console-consumer', args)).slice(-2), ['first', 'last'])
    assert.deepEqual(await servingBrokers(target, topic), [2])
  })
  await checks.check('moldau/kafkajs reads only committed records, from the follower in its rack', async () => {
    const kafka = new OwnKafka({ brokers: target.bootstrap.split(','), logLevel: logLevel.NOTHING })
    const consumer = kafka.consumer({ groupId: topic, rackId: 'RACK2' })
    const values: string[] = []
    try {
      await consumer.subscribe({ topic, fromBeginning: true })
      await consumer.run({ eachMessage: async ({ message }) => void values.push(String(message.value)) })
      await until('the last record has arrived', 30_000, async () => values.includes('last') || undefined)
    } finally {
      await consumer.disconnect()
    }
    assert.deepEqual([values, await servingBrokers(target, topic)], [['first', 'last'], [2]])
  })
  if (which('kcat') === undefined) return checks.skip('kcat', missingTool('kcat'))
  await checks.check('kcat reads only committed records, from the follower in its rack', async () => {
    const { stdout } = await run('kcat', [
      '-b',
      target.bootstrap,
      '-C',
      '-t',
      topic,
      '-c2',
      '-J',
      '-X',
      'client.rack=RACK3'
    ])
    const read = lines(stdout).map(line => JSON.parse(line))
    assert.deepEqual(
      read.map(each => `${each.payload} ${each.broker}`),
      ['first 3', 'last 3']
    )
  })
}

async function writeTransactions({ bootstrap }: Target, topic: string): Promise<void> {
  const kafka = new Kafka({ brokers: bootstrap.split(','), logLevel: logLevel.NOTHING })
  const producer = kafka.producer({ transactionalId: topic })
  await producer.connect()
  for (const value of ['first', 'aborted', 'last']) {
    const transaction = await producer.transaction()
    await transaction.send({ topic, messages: [{ value }] })
    await (value === 'aborted' ? transaction.abort() : transaction.commit())
  }
  await producer.disconnect()
}

/** The brokers that have sent records of the topic to consumers. */
async function servingBrokers({ bootstrap }: Target, topic: string): Promise<number[]> {
  const remote = await Remote.connect({ addresses: parseAddresses(bootstrap, 'target') })
  const serving: number[] = []
  for (const id of [1, 2, 3]) {
    const { traffic } = await remote.to(id, describeCluster, { includePlacement: true })
    if (traffic?.some(each => each.topic === topic && each.bytesOut > 0)) serving.push(id)
  }
  remote.close()
  return serving
}
