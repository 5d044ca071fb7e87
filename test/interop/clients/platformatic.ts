// The advice of docs/building/other-clients.md brings @platformatic/kafka through the loss of a broker.
import assert from 'node:assert/strict'
import type { ChildProcess } from 'node:child_process'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { Kafka, logLevel } from '../../../clients/kafkajs/index.ts'
import { end, launch, onLines } from '../../../scripts/kafka/process.ts'
import { LIMIT_MS, until } from '../../harness/waiting.ts'
import { notBuilt } from '../../missing-tools.ts'
import { platformaticFolder, repository } from '../frame/cache.ts'
import type { Suite, Target } from '../frame/suite.ts'

const PROGRAM = join(repository, 'test/interop/programs/platformatic.cjs')
/** With the program's pace, these rounds outlast the client's three retries, which are a second apart. */
const ROUNDS_AFTER_KILL = 60
const COORDINATOR = 1

interface Scenario {
  readonly name: string
  readonly victim: number
  /** The replicas of each partition. The second one succeeds the leader. */
  readonly assignment: readonly number[][]
  readonly restartsConsumer: boolean
}

const SCENARIOS: readonly Scenario[] = [
  {
    name: 'a stream continues if one broker takes over from the killed one',
    victim: 2,
    assignment: [
      [2, 3, 1],
      [3, 1, 2]
    ],
    restartsConsumer: false
  },
  {
    name: 'repeated sends and a restarted consumer lose nothing if two brokers take over from the coordinator',
    victim: COORDINATOR,
    assignment: [
      [1, 2, 3],
      [1, 3, 2]
    ],
    restartsConsumer: true
  }
]

export const platformatic: Suite = {
  name: 'platformatic',
  nodes: 3,
  settings: { 'offsets.topic.num.partitions': '1' },
  unhealthy: 'its consumers are killed without leaving their groups',
  async run(target, checks) {
    if (target.kind !== 'moldau') return checks.notApplicable('all', "Kafka's failover outlasts the client's retries")
    if (!existsSync(join(platformaticFolder, 'installed'))) return checks.skip('all', notBuilt('platformatic'))
    await createTopic(target, '__consumer_offsets', [[COORDINATOR, 3, 2]])
    for (const each of SCENARIOS) await checks.check(each.name, () => checkKill(target, each), { limitMs: LIMIT_MS })
  }
}

/** First waits until all replicas in the cluster are in sync, so that any of them can become a leader. */
async function createTopic({ bootstrap }: Target, topic: string, assignment: readonly number[][]): Promise<void> {
  const admin = new Kafka({ brokers: bootstrap.split(','), logLevel: logLevel.NOTHING }).admin()
  try {
    await admin.connect()
    await until(async () => {
      const { topics } = await admin.fetchTopicMetadata()
      return topics.every(({ partitions }) => partitions.every(each => each.isr.length === each.replicas.length))
    })
    const replicaAssignment = assignment.map((replicas, partition) => ({ partition, replicas }))
    assert.ok(await admin.createTopics({ topics: [{ topic, replicaAssignment }] }))
  } finally {
    await admin.disconnect()
  }
}

function start(role: 'produce' | 'consume', { bootstrap }: Target, topic: string, values: Set<string>): ChildProcess {
  const child = launch(process.execPath, [PROGRAM, role, bootstrap, topic], { cwd: platformaticFolder })
  onLines(child, line => values.add(line))
  child.stderr?.on('data', text => process.stdout.write(`        ${role}: ${text}`))
  return child
}

async function checkKill(target: Target, { victim, assignment, restartsConsumer }: Scenario): Promise<void> {
  const topic = `${target.tag}-kill-${victim}`
  await createTopic(target, topic, assignment)
  const acknowledged = new Set<string>()
  const consumed = new Set<string>()
  const producer = start('produce', target, topic, acknowledged)
  let consumer = start('consume', target, topic, consumed)
  const expectRounds = async (rounds: number): Promise<void> => {
    const count = acknowledged.size + rounds * assignment.length
    await until(() => {
      if (restartsConsumer && consumer.exitCode !== null) consumer = start('consume', target, topic, consumed)
      assert.equal(consumer.exitCode, null, 'the consumer has ended')
      assert.equal(producer.exitCode, null, 'the producer has ended')
      return acknowledged.size >= count && [...acknowledged].slice(0, count).every(value => consumed.has(value))
    }, `${count} records to be acknowledged and consumed`)
  }
  try {
    await expectRounds(10)
    const node = target.nodes[victim - 1]!
    await node.kill()
    await expectRounds(ROUNDS_AFTER_KILL).finally(() => node.start())
  } finally {
    end(producer)
    end(consumer)
  }
}
