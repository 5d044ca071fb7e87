// Java consumers with group.protocol=consumer (KIP-848), alone and in one group with classic members of Java and kafkajs.
// In every check, no partition may have two owners among the Java members.
import assert from 'node:assert/strict'
import kafkajs, { type PartitionAssigner } from 'kafkajs'
import { createTopics } from '../frame/cluster-requests.ts'
import { excuseGroups } from '../frame/health.ts'
import { patientKafka } from '../frame/transaction-clients.ts'
import { killEachBroker, type Member, PARTITIONS, type Plays, type Reader, type Scene } from './group-clients.ts'

const NEW = 'group.protocol=consumer'
const CLASSIC =
  'group.protocol=classic heartbeat.interval.ms=200 partition.assignment.strategy=org.apache.kafka.clients.consumer'

export const consumerPlays: Plays = {
  'consumers: members join and leave under load, and each record is read once': joinAndLeave,
  'consumers: kafka-consumer-groups describes, resets and deletes the group': administer,
  'consumers: a static member returns without a rebalance': returnStatic,
  'consumers: transactions copy each record once while members change': copyOnce,
  'consumers: a group of kafkajs and Java migrates to the new protocol and back under load': migrateWithKafkajs
}

export const longConsumerPlays: Plays = {
  'consumers: a regular expression finds old and new topics': matchTopics,
  'consumers: a group of cooperative members migrates to the new protocol and back under load': migrateCooperative,
  'consumers: members keep their partitions while each broker is killed': surviveKills
}

function balanced(scene: Scene, ...members: Member[]): Promise<void> {
  return scene.until('equal shares', () => members.every(each => each.owned.size === PARTITIONS / members.length))
}

function hasType(scene: Scene, type: string): Promise<void> {
  const row = new RegExp(`^${scene.name}\\s+${type}\\s+consumer`, 'm')
  return scene.until(`a ${type} group`, async () => row.test(await scene.call('kafka-groups', '--list')))
}

async function joinAndLeave(scene: Scene): Promise<void> {
  const first = scene.start('consume', NEW)
  const later: Member[] = []
  const sent = await scene.underLoad(async () => {
    await scene.allRead(first)
    later.push(scene.start('consume', NEW), scene.start('consume', NEW))
    await balanced(scene, first, ...later)
    assert.equal(first.reported('revoked').length, 4, 'the first member revokes only what it loses')
    await scene.stop([first])
    await balanced(scene, ...later)
  })
  assert.equal(await scene.duplicatesOf(sent, [first, ...later]), 0)
}

async function administer(scene: Scene): Promise<void> {
  const { name } = scene
  const call = (args: string): Promise<string> => scene.call('kafka-consumer-groups', `--group ${name} ${args}`)
  const member = scene.start('consume', `${NEW} group.remote.assignor=range`, `^${name}`)
  await scene.duplicatesOf(await scene.underLoad(() => scene.allRead(member)), [member])
  assert.match(await call('--describe --state'), /range\s+Stable\s+1/)
  assert.match(
    await call('--describe --members --verbose'),
    new RegExp(`${member.name}\\s+6(\\s+\\d+\\s+${name}:0,1,2,3,4,5){2}`)
  )
  assert.match(await scene.call('kafka-consumer-groups', '--list --type consumer'), new RegExp(name))
  await scene.stop()
  assert.match(await call('--describe'), new RegExp(`${name}\\s+5\\s+(\\d+)\\s+\\1\\s+0\\s`))
  await call('--reset-offsets --all-topics --to-earliest --execute')
  assert.match(await call('--describe'), new RegExp(`${name}\\s+5\\s+0\\s`))
  assert.match(await call('--delete'), /was successful/)
}

async function returnStatic(scene: Scene): Promise<void> {
  const start = (instance: string): Member => scene.start('consume', `${NEW} group.instance.id=${instance}`)
  const stays = start('stays')
  const leaves = start('returns')
  await balanced(scene, stays, leaves)
  const before = { events: [...stays.events], owned: new Set(leaves.owned) }
  await scene.stop([leaves])
  const returns = start('returns')
  await balanced(scene, stays, returns)
  assert.deepEqual({ events: stays.events, owned: returns.owned }, before)
}

async function matchTopics(scene: Scene): Promise<void> {
  const { name, target } = scene
  const member = scene.start('consume', NEW, `^${name}(-\\d+)?`)
  await balanced(scene, member)
  await createTopics(target.bootstrap, [`${name}-1x`, `${name}-1`])
  await scene.until('the new topic', () => member.owned.has(`${name}-1-0`))
  assert.equal(member.owned.size, PARTITIONS + 1)
}

async function copyOnce(scene: Scene): Promise<void> {
  const copy = `${scene.name}-copy`
  await createTopics(scene.target.bootstrap, [copy])
  const reader = scene.start('consume', `${NEW} group.id=${copy}`, copy)
  const sent = await scene.underLoad(async () => {
    const first = scene.start('copy', NEW)
    await scene.allRead(first)
    const second = scene.start('copy', NEW)
    await scene.allRead(first, second)
    await scene.stop([first])
    await balanced(scene, second)
  })
  assert.equal(await scene.duplicatesOf(sent, [reader]), 0)
}

/** Classic members of a group need a common protocol name, but kafkajs and Java use different names for this
 *  assignor. */
const roundRobin: PartitionAssigner = parts => ({ ...kafkajs.PartitionAssigners.roundRobin(parts), name: 'roundrobin' })

async function migrateWithKafkajs(scene: Scene): Promise<void> {
  const options = {
    groupId: scene.name,
    partitionAssigners: [roundRobin],
    heartbeatInterval: 200,
    maxWaitTimeInMs: 100
  }
  const consumer = patientKafka(scene.target.bootstrap).consumer(options)
  const values: string[] = []
  consumer.on('consumer.crash', ({ payload }) => scene.faults.push(`kafkajs: ${payload.error}`))
  await consumer.subscribe({ topic: scene.name, fromBeginning: true })
  await consumer.run({ eachMessage: async ({ message }) => void values.push(String(message.value)) })
  await migrate(scene, scene.start('consume', `${CLASSIC}.RoundRobinAssignor`), { values }).finally(() =>
    consumer.disconnect()
  )
}

function migrateCooperative(scene: Scene): Promise<void> {
  const start = (): Member => scene.start('consume', `${CLASSIC}.CooperativeStickyAssignor`)
  return migrate(scene, start(), start())
}

/** A classic member may read records again after a rebalance, so duplicates are allowed. */
async function migrate(scene: Scene, java: Member, other: Reader): Promise<void> {
  // Three rounds rebalance often enough for a warning.
  if (!scene.target.fast) await excuseGroups(scene.target, scene.name)
  const readers = [java, other]
  const classicOnly = async (): Promise<void> => {
    await scene.until('half of the partitions', () => java.owned.size === PARTITIONS / 2)
    await scene.allRead(java, other)
    await hasType(scene, 'Classic')
  }
  const sent = await scene.underLoad(async () => {
    await classicOnly()
    for (let round = 0; round < (scene.target.fast ? 1 : 3); round++) {
      const member = scene.start('consume', NEW)
      readers.push(member)
      await scene.until('a third of the partitions', () =>
        [java, member].every(each => each.owned.size === PARTITIONS / 3)
      )
      await scene.allRead(java, other, member)
      await hasType(scene, 'Consumer')
      await scene.stop([member])
      await classicOnly()
    }
  })
  await scene.duplicatesOf(sent, readers)
}

async function surviveKills(scene: Scene): Promise<void> {
  const members = [scene.start('consume', NEW), scene.start('consume', NEW)]
  await balanced(scene, ...members)
  const revoked = (): string[] => members.flatMap(each => each.reported('revoked'))
  const before = revoked()
  await scene.duplicatesOf(await scene.underLoad(() => killEachBroker(scene, members)), members)
  assert.deepEqual(revoked(), before)
}
