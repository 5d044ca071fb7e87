// What the source holds before the mirror begins, and the changes that the mirror follows afterwards.
import assert from 'node:assert/strict'
import kafkajs, { type Admin } from 'kafkajs'
import { ErrorCode } from '../../../protocol/errors.ts'
import { offsetCommit } from '../../../protocol/messages/offset-commit.ts'
import { produce } from '../../../protocol/messages/produce.ts'
import { CODECS } from '../../../protocol/records/batch.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { createTopics } from '../frame/cluster-requests.ts'
import { send } from '../frame/kafkajs-client.ts'
import { patientKafka } from '../frame/transaction-clients.ts'
import { askAll, LIMIT_MS, logsOf, offsetsOf } from './logs.ts'
import { committedOffsets, mirrorCommand, type Scene, tryMirrorCommand, untilCopied, withAdmin } from './scene.ts'
import { PASSWORD, type Source } from './source.ts'

const { AclOperationTypes, AclPermissionTypes, AclResourceTypes, ConfigResourceTypes, ResourcePatternTypes } = kafkajs

export const LOADED_TOPICS = ['events', 'orders', 'copies', 'prices'] as const
export const COMPACTED = { 'cleanup.policy': 'compact', 'segment.ms': '1000', 'min.cleanable.dirty.ratio': '0.01' }

const numbered = (count: number, partition = 0) =>
  Array.from({ length: count }, (_, i) => ({ partition, value: `${i}` }))

const status = (scene: Scene) => tryMirrorCommand(scene, 'status', scene.name, '--json')

export async function createLoadedTopics({ bootstrap }: Source, prefix: string): Promise<void> {
  await createTopics(bootstrap, [`${prefix}events`], CODECS.length)
  await createTopics(bootstrap, [`${prefix}orders`, `${prefix}copies`], 3)
  await createTopics(bootstrap, [`${prefix}prices`], 1, COMPACTED)
}

async function trim(source: Source, topic: string, offset: number): Promise<void> {
  await withAdmin(source, async admin => {
    await admin.fetchTopicOffsets(topic) // kafkajs deletes records only of a topic that it knows.
    await admin.deleteTopicRecords({ topic, partitions: [{ partition: 0, offset: String(offset) }] })
  })
}

/** Makes a topic that begins within a batch, and waits until the compacted topic has lost its first records. */
export async function makeHistory({ source, load, prefix }: Scene): Promise<void> {
  const topic = `${prefix}trimmed`
  await createTopics(source.bootstrap, [topic], 1, { 'message.timestamp.type': 'LogAppendTime' })
  for (const _ of [1, 2]) await send(patientKafka(source.bootstrap), topic, numbered(100))
  await trim(source, topic, 150)
  await load.untilWritten()
  await load.until('a gap in the compacted topic', async () => {
    const [log = []] = await logsOf(source.bootstrap, `${prefix}prices`)
    return (log[0]?.offset ?? 0) > 0
  })
}

export async function createMirror(scene: Scene): Promise<void> {
  const { name, prefix, from } = scene
  const created = await mirrorCommand(scene, 'create', name, ...from, '--topics', `${prefix}*`, '--acls')
  await untilCopied(
    scene,
    [...LOADED_TOPICS, 'trimmed'].map(each => prefix + each)
  )
  const { stdout } = await status(scene)
  assert.match(stdout, /"sourceClusterId"/)
  assert.ok(!(created + stdout).includes(PASSWORD))
}

export async function checkRefusal({ target, prefix, name }: Scene): Promise<void> {
  const records = buildBatch({ records: [{ timestamp: Date.now(), key: null, value: Buffer.from('refused') }] })
  const topicData = [{ name: `${prefix}trimmed`, partitionData: [{ index: 0, records }] }]
  const responses = await askAll(target.bootstrap, produce, 9, { acks: -1, timeoutMs: 30_000, topicData })
  const answers = responses.map(each => each.responses[0]!.partitionResponses[0]!)
  assert.ok(answers.every(each => each.errorCode !== ErrorCode.NONE))
  const refusal = answers.find(each => each.errorCode === ErrorCode.POLICY_VIOLATION)
  assert.ok(refusal?.errorMessage?.includes(name), JSON.stringify(answers))
}

/** A new topic gets records, a partition, a setting, a new start, the offset of a group and an ACL. */
export async function checkChanges(scene: Scene): Promise<void> {
  const { source, target, load, prefix } = scene
  const topic = `${prefix}later`
  const groupId = `${prefix}idle`
  await createTopics(source.bootstrap, [topic])
  await send(patientKafka(source.bootstrap), topic, numbered(50))
  await untilCopied(scene, [topic])
  const resource = { type: ConfigResourceTypes.TOPIC, name: topic }
  const retention = { name: 'retention.ms', value: '123456789' }
  const acl = {
    resourceType: AclResourceTypes.TOPIC,
    resourceName: topic,
    resourcePatternType: ResourcePatternTypes.LITERAL,

    principal: 'User:billing',
    host: '*',
    operation: AclOperationTypes.READ,
    permissionType: AclPermissionTypes.ALLOW
  }
  await trim(source, topic, 20)
  await load.until('a commit at the source', async () => {
    const topics = [{ name: topic, partitions: [{ partitionIndex: 0, committedOffset: 30 }] }]
    const responses = await askAll(source.bootstrap, offsetCommit, 8, { groupId, topics })
    return responses.some(each => each.topics[0]?.partitions[0]?.errorCode === ErrorCode.NONE)
  })
  await withAdmin(source, async admin => {
    await admin.createPartitions({ topicPartitions: [{ topic, count: 2 }] })
    await admin.alterConfigs({ validateOnly: false, resources: [{ ...resource, configEntries: [retention] }] })
    await admin.createAcls({ acl: [acl] })
  })
  await load.until('the new partition', async () => (await offsetsOf(source.bootstrap, topic, 'end')).length === 2)
  await send(patientKafka(source.bootstrap), topic, numbered(10, 1))
  await untilCopied(scene, [topic])
  await load.until('the new start', async () => (await offsetsOf(target.bootstrap, topic, 'start'))[0] === 20)
  await load.until("the group's offset", async () => (await committedOffsets(target, groupId, topic))[0] === 30)
  const hasSetting = async (admin: Admin): Promise<boolean> => {
    const resources = [{ ...resource, configNames: [retention.name] }]
    const described = await admin.describeConfigs({ resources, includeSynonyms: false })
    return described.resources[0]?.configEntries[0]?.configValue === retention.value
  }
  await withAdmin(target, async admin => {
    await load.until('the setting', () => hasSetting(admin))
    await load.until('the ACL', async () => (await admin.describeAcls(acl)).resources.length === 1)
  })
}

/** The copy stays as it is until it is deleted at the target. */
export async function checkRecreation(scene: Scene): Promise<void> {
  const { source, target, load, prefix } = scene
  const topic = `${prefix}again`
  const create = async (count: number): Promise<void> => {
    await createTopics(source.bootstrap, [topic])
    await send(patientKafka(source.bootstrap), topic, numbered(count))
  }
  await create(10)
  await untilCopied(scene, [topic])
  await withAdmin(source, async admin => {
    await admin.deleteTopics({ topics: [topic], timeout: LIMIT_MS })
    await load.until('the deletion', () =>
      admin.createTopics({ topics: [{ topic }], validateOnly: true, waitForLeaders: false })
    )
  })
  await create(30)
  await load.until('the stop', async () => /recreated/.test((await status(scene)).stdout))
  assert.deepEqual(await offsetsOf(target.bootstrap, topic, 'end'), [10])
  await withAdmin(target, admin => admin.deleteTopics({ topics: [topic], timeout: LIMIT_MS }))
  await untilCopied(scene, [topic])
}
