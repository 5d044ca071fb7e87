// KafkaShareConsumer, kafka-share-groups, and Kafka's readers of __share_group_state (KIP-932).

import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import kafkajs from 'kafkajs'
import { ResourceType } from '../../../protocol/constants.ts'
import { incrementalAlterConfigs } from '../../../protocol/messages/incremental-alter-configs.ts'
import { createTopics, sendToFirst } from '../frame/cluster-requests.ts'
import { excuseGroups } from '../frame/health.ts'
import { read, send } from '../frame/kafkajs-client.ts'
import { patientKafka } from '../frame/transaction-clients.ts'
import { killEachBroker, PARTITIONS, type Plays, type Scene } from './group-clients.ts'

/** With this limit, a key with three jobs is parked, and the state is stored in pages. */
const ORDERED = ['moldau.share.order=key', 'moldau.share.partition.max.tracked.records=100']

/** So many keys take turns in each partition of an ordered queue. */
const KEYS = 3

export const sharePlays: Plays = {
  'shares: more workers than partitions get each record once': workTogether,
  'shares: release, reject, renewal and dead letters': acknowledgeInEachWay,
  'shares: kafka-share-groups describes, resets and deletes the group': administer
}

/** These checks run only on moldau, because they need its own settings and its data directory. */
export const extensionPlays: Plays = {
  "shares: Kafka's tools read a state with a delay, and one with pages": dumpState,
  'shares: each key keeps its order while leaders are killed': keepOrder
}

export const longSharePlays: Plays = { 'shares: no record is lost while each broker is killed': surviveKills }

async function configure({ call, name }: Scene, ...settings: string[]): Promise<void> {
  await call(
    'kafka-configs',
    `--alter --group ${name} --add-config ${['share.auto.offset.reset=earliest', ...settings].join()}`
  )
}

function enqueue({ target, name }: Scene, ...values: string[]): Promise<void> {
  return send(
    patientKafka(target.bootstrap),
    name,
    values.map(value => ({ partition: 0, value }))
  )
}

const shareGroups = ({ call, name }: Scene, args: string): Promise<string> =>
  call('kafka-share-groups', `--group ${name} ${args}`)

/** Waits until kafka-share-groups shows a lag of 0 for all partitions. */
function drained(scene: Scene): Promise<void> {
  return scene.until(
    'no lag',
    async () => (await shareGroups(scene, '--describe')).match(/ \d+ +\d+ +0 *$/gm)?.length === PARTITIONS
  )
}

async function workTogether(scene: Scene): Promise<void> {
  await configure(scene)
  const workers = Array.from({ length: PARTITIONS + 1 }, (_, i) =>
    scene.start('work', i % 2 ? 'share.acquire.mode=record_limit' : '')
  )
  const sent = await scene.underLoad(() => scene.allRead(...workers))
  await drained(scene)
  assert.equal(await scene.duplicatesOf(sent, workers), 0)
  assert.deepEqual(
    workers.flatMap(each => each.reported('unacknowledged')),
    []
  )
}

async function acknowledgeInEachWay(scene: Scene): Promise<void> {
  const { bootstrap } = scene.target
  const deadLetters = `dlq.${scene.name}`
  await createTopics(bootstrap, [deadLetters], 1, { 'errors.deadletterqueue.group.enable': 'true' })
  await configure(
    scene,
    'share.delivery.count.limit=3',
    `errors.deadletterqueue.topic.name=${deadLetters}`,
    'errors.deadletterqueue.copy.record.enable=true'
  )
  // Its dead letters are never redriven.
  await excuseGroups(scene.target, scene.name)
  await enqueue(scene, 'accept', 'reject', 'release', 'renew')
  const worker = scene.start('work')
  const expected = ['accept 1', 'reject 1', 'release 1', 'release 2', 'release 3', 'renew 1', 'renew 1']
  await scene.until('all deliveries', () => worker.values.length >= expected.length)
  assert.deepEqual(worker.reported('read').sort(), expected)
  assert.deepEqual(worker.reported('unacknowledged'), [])
  const letters = await read(patientKafka(bootstrap), deadLetters, 2)
  assert.deepEqual(
    letters.map(
      ({ value, headers = {} }) =>
        `${value} ${headers['__dlq.errors.offset']} ${headers['__dlq.errors.delivery.count']}`
    ),
    ['reject 1 1', 'release 2 3']
  )
}

async function administer(scene: Scene): Promise<void> {
  const { name, call } = scene
  await enqueue(scene, 'a', 'b', 'c')
  for (let round = 0; round < 2; round++) {
    await shareGroups(scene, `--reset-offsets --topic ${name} --to-earliest --execute`)
    assert.match(await shareGroups(scene, '--describe'), new RegExp(`${name}\\s+0\\s+0\\s+3\\s`))
    const worker = scene.start('work')
    await scene.allRead(worker)
    await drained(scene)
    assert.match(await shareGroups(scene, '--describe --state'), /Stable\s+1/)
    assert.match(await shareGroups(scene, '--describe --members'), new RegExp(`${worker.name}\\s.*${name}:0,1,2,3,4,5`))
    await scene.stop()
    assert.deepEqual(worker.reported('read'), ['a 1', 'b 1', 'c 1'])
  }
  assert.match(await call('kafka-groups', '--list'), new RegExp(`${name}\\s+Share\\s+share`))
  assert.match(await call('kafka-share-groups', '--list --state'), new RegExp(`${name}\\s+Empty`))
  assert.match(await shareGroups(scene, `--delete-offsets --topic ${name}`), /Successful/)
  assert.match(await shareGroups(scene, '--delete'), /was successful/)
  assert.doesNotMatch(await call('kafka-share-groups', '--list'), new RegExp(name))
}

async function dumpState(scene: Scene): Promise<void> {
  const { name, target, tools } = scene
  await configure(scene, ...ORDERED, 'moldau.share.retry.backoff.ms=600000', 'moldau.share.retry.backoff.max.ms=600000')
  await enqueue(scene, 'release')
  await scene.allRead(scene.start('work'))
  const file = join(target.dataDirectory ?? '', '__share_group_state-0', `${'0'.repeat(20)}.log`)
  // The bytes encode the delivery state Available, the delivery count 1, and one tagged field (tag 1000, 8 bytes),
  // which holds the delay.
  await scene.until('the delay is stored', () => readFileSync(file).includes('00000101e80708', 0, 'hex'))
  const backlog = Array(5).fill({ partition: 1, key: 'parked-key', value: 'release' })
  await send(patientKafka(target.bootstrap), name, backlog)
  await scene.until('the parked key is stored', () => readFileSync(file).includes('parked-key'))
  const batch = new RegExp(`"groupId":"${name}".*"firstOffset":0,"lastOffset":0,"deliveryState":0,"deliveryCount":1`)
  const dump = await tools.ok('kafka-dump-log', ['--share-group-state-decoder', '--files', file])
  assert.match(dump, batch)
  assert.doesNotMatch(dump, /error|could not/i)
  const formatter = 'org.apache.kafka.tools.consumer.group.share.ShareGroupStateMessageFormatter'
  const range = `--partition 0 --offset earliest --max-messages ${dump.match(/^\| offset/gm)?.length}`
  assert.match(
    await scene.call('kafka-console-consumer', `--topic __share_group_state ${range} --formatter ${formatter}`),
    batch
  )
}

async function surviveKills(scene: Scene): Promise<void> {
  await configure(scene)
  const workers = [scene.start('work'), scene.start('work')]
  await scene.duplicatesOf(await scene.underLoad(() => killEachBroker(scene, workers)), workers)
  await drained(scene)
}

/** kafka-configs would exit only after the jobs are done. */
async function setPaused({ target, name }: Scene, isPaused: boolean): Promise<void> {
  const configs = [{ name: 'moldau.share.paused', configOperation: 0, value: String(isPaused) }]
  const resources = [{ resourceType: ResourceType.GROUP, resourceName: name, configs }]
  const { responses } = await sendToFirst(target.bootstrap, incrementalAlterConfigs, 1, { resources })
  assert.equal(responses[0]?.errorCode, 0)
}

async function keepOrder(scene: Scene): Promise<void> {
  const { name, target, decisions } = scene
  await configure(scene, ...ORDERED, 'share.delivery.count.limit=10')
  for (const settings of ['', '', 'share.acquire.mode=record_limit']) scene.start('work', settings)
  const killed = target.fast ? target.nodes.slice(0, 1) : target.nodes
  const jobsPerBatch = 60
  for (const node of killed) {
    // The pause keeps the jobs until all are written, so that the broker is killed in the middle of them.
    await setPaused(scene, true)
    for (let partition = 0; partition < PARTITIONS; partition++) {
      const messages = Array.from({ length: jobsPerBatch }, (_, index) => {
        return { partition, key: `${partition}-${index % KEYS}`, value: index % 7 === 0 ? 'retry' : 'accept' }
      })
      await send(patientKafka(target.bootstrap), name, messages, { compression: kafkajs.CompressionTypes.GZIP })
    }
    const before = decisions.length
    await setPaused(scene, false)
    await scene.until('the work has begun', () => decisions.length > before + jobsPerBatch)
    await node.kill()
    await node.start()
  }
  const accepted = () => new Set(decisions.filter(each => each.isAccepted).map(({ key, offset }) => `${key} ${offset}`))
  await scene.until('all jobs are accepted', () => accepted().size >= killed.length * PARTITIONS * jobsPerBatch)
  const done = new Set<string>()
  for (const { key, offset, isAccepted } of decisions) {
    assert.ok(offset < KEYS || done.has(`${key} ${offset - KEYS}`), `offset ${offset} of key ${key} came too early`)
    if (isAccepted) done.add(`${key} ${offset}`)
  }
}
