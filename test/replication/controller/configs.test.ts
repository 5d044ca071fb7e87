// Changes of settings by request, blocks of producer ids, and broker sessions.
import { type Test, test } from 'tap'
import { MIRRORED_PRODUCER_IDS } from '../../../protocol/calls/mirror-description.ts'
import { errorName } from '../../../protocol/errors.ts'
import { clusterIdOf, decideActivation } from '../../../replication/controller/activation.ts'
import { decideFence } from '../../../replication/controller/brokers/brokers.ts'
import { Sessions } from '../../../replication/controller/brokers/sessions.ts'
import { decideAlterConfigs, decideIncrementalAlterConfigs } from '../../../replication/controller/configs/configs.ts'
import { decideAllocateProducerIds, producerIdsToSkip } from '../../../replication/controller/elections/leaders.ts'
import { METADATA_VERSION } from '../../../replication/controller/features/features.ts'
import { decideUpdateFeatures } from '../../../replication/controller/features/update-features.ts'
import { MetadataImage } from '../../../replication/metadata/image.ts'
import { recordAt } from '../../../replication/metadata/records.ts'
import { shows } from '../../harness/shows.ts'
import { cluster, electLeaderless, heartbeat, idOf, partition, register, run, withTopic } from './cluster.ts'

test('the controller allocates blocks of producer ids that never overlap', async t => {
  const on = cluster([1])
  const epoch = on.image.brokers.get(1)?.brokerEpoch as number
  shows(t, run(on, decideAllocateProducerIds(on.image, 1, epoch)), {
    errorCode: 0,
    producerIdStart: 0,
    producerIdLen: 1000
  })
  shows(t, run(on, decideAllocateProducerIds(on.image, 1, epoch)), {
    errorCode: 0,
    producerIdStart: 1000,
    producerIdLen: 1000
  })
  t.equal(errorName(run(on, decideAllocateProducerIds(on.image, 1, epoch - 1)).errorCode), 'STALE_BROKER_EPOCH')
  t.equal(errorName(run(on, decideAllocateProducerIds(on.image, 5, 1)).errorCode), 'BROKER_ID_NOT_REGISTERED')
})

test('skipped producer ids stay far below those of mirrored batches', async t => {
  const image = new MetadataImage()
  const highest = { below: (limit: number) => limit - 1 }
  for (let start = 0; start < 100_000; start++) image.nextProducerId += producerIdsToSkip(image, highest)
  t.ok(image.nextProducerId < 0.6 * MIRRORED_PRODUCER_IDS)
})

test('settings can be set, deleted, appended to and subtracted from; an invalid change has no effect', async t => {
  const on = withTopic([1], [1])
  const alter = (name: string, configs: [string, number, string | null][], validateOnly = false, resourceType = 2) => {
    const resource = {
      resourceType,
      resourceName: name,
      configs: configs.map(([key, configOperation, value]) => ({ name: key, configOperation, value }))
    }
    const [result] = run(on, decideIncrementalAlterConfigs(on.image, [resource], validateOnly, on.rules))
    return errorName(result?.errorCode ?? -2)
  }
  const own = () => Object.fromEntries(on.image.configs(2, 'a'))
  t.equal(
    alter('a', [
      ['x', 0, '1'],
      ['cleanup.policy', 2, 'compact']
    ]),
    'NONE'
  )
  t.strictSame(own(), { x: '1', 'cleanup.policy': 'delete,compact' }, 'the value is appended to the default')
  t.equal(alter('a', [['cleanup.policy', 2, 'compact,compact']]), 'NONE')
  t.equal(own()['cleanup.policy'], 'delete,compact')
  t.equal(alter('a', [['cleanup.policy', 3, 'delete,nothing']]), 'NONE')
  t.equal(own()['cleanup.policy'], 'compact')
  t.equal(alter('a', [['x', 1, null]], true), 'NONE', 'validateOnly')
  t.equal(own().x, '1')
  t.equal(alter('a', [['x', 1, null]]), 'NONE')
  t.equal(own().x, undefined)
  t.equal(alter('a', [['x', 2, '2']]), 'INVALID_CONFIG', 'the setting is not a list')
  t.equal(
    alter('a', [
      ['y', 0, '2'],
      ['bad', 0, '2']
    ]),
    'INVALID_CONFIG'
  )
  t.equal(own().y, undefined, 'one invalid change prevents all changes of the resource')
  t.equal(alter('a', [['y', 0, null]]), 'INVALID_REQUEST')
  t.equal(
    alter('a', [
      ['y', 0, '1'],
      ['y', 0, '2']
    ]),
    'INVALID_REQUEST'
  )
  t.equal(alter('a', [['y', 9, '1']]), 'INVALID_REQUEST')
  t.equal(alter('b', [['y', 0, '1']]), 'UNKNOWN_TOPIC_OR_PARTITION')
  t.equal(alter('9', [['y', 0, '1']], false, 4), 'BROKER_ID_NOT_REGISTERED')
  t.equal(alter('nine', [['y', 0, '1']], false, 4), 'INVALID_REQUEST')
  t.equal(alter('', [['y', 0, '1']], false, 4), 'NONE')
  t.equal(on.image.configs(4, '').get('y'), '1')
  const same = decideIncrementalAlterConfigs(
    on.image,
    [{ resourceType: 4, resourceName: '', configs: [{ name: 'y', configOperation: 0, value: '1' }] }],
    false,
    on.rules
  )
  t.equal(same.records.length, 1, 'a broker setting is written again even if it is the same (KAFKA-14136)')
  const replace = (configs: { name: string; value: string | null }[], copies = 1) =>
    run(
      on,
      decideAlterConfigs(on.image, Array(copies).fill({ resourceType: 2, resourceName: 'a', configs }), false, on.rules)
    ).map(({ errorCode }) => errorName(errorCode))
  t.strictSame(replace([{ name: 'z', value: '1' }]), ['NONE'])
  t.strictSame(own(), { z: '1' }, 'AlterConfigs removes settings that the request leaves out')
  t.strictSame(replace([{ name: 'z', value: '2' }], 2), ['INVALID_REQUEST', 'INVALID_REQUEST'])
})

test("a broker's session ends after a time without heartbeats; pauses of the controller do not count", async t => {
  const sessions = new Sessions(() => 100)
  sessions.touch(1, 10, 0)
  sessions.touch(2, 5, 0)
  t.ok(sessions.isValid(1, 100))
  t.notOk(sessions.isValid(1, 101))
  t.notOk(sessions.isValid(3, 0), 'a broker without a heartbeat')
  sessions.credit(1000)
  t.strictSame(sessions.expired(1100), [])
  sessions.touch(2, 20, 1100)
  t.strictSame(sessions.expired(1101), [1])
  const all = () => true
  t.equal(sessions.lowestOffsetBut(2, all), 10)
  t.equal(sessions.lowestOffsetBut(1, all), 20)
  t.equal(
    sessions.lowestOffsetBut(1, id => id !== 2),
    Number.POSITIVE_INFINITY,
    'ignored brokers do not count'
  )
  sessions.shutdownBegan(2, 77)
  sessions.shutdownBegan(2, 99)
  t.equal(sessions.shutdownOffset(2), 77)
})

test('a lower min.insync.replicas clears the eligible leader replicas (KIP-966)', async t => {
  const on = withTopic([1, 2], [1, 2], { 'min.insync.replicas': '2' })
  run(on, { records: decideFence(on.image, 1, on.rules), response: null })
  shows(t, partition(on), { leader: 2, isr: [2], elr: [1] })
  const alter = (resourceType: number, resourceName: string, value: string | null) => {
    const configs = [{ name: 'min.insync.replicas', configOperation: value === null ? 1 : 0, value }]
    const [result] = run(
      on,
      decideIncrementalAlterConfigs(on.image, [{ resourceType, resourceName, configs }], false, on.rules)
    )
    return result?.errorCode === 0 ? 'NONE' : `${errorName(result?.errorCode ?? -2)} ${result?.errorMessage}`
  }
  t.match(alter(4, '1', '1'), /INVALID_CONFIG Broker-level/)
  t.match(alter(4, '', null), /INVALID_CONFIG Cluster-level/)
  shows(t, partition(on), { elr: [1] })
  t.equal(alter(2, 'a', '1'), 'NONE')
  shows(t, partition(on), { elr: [] }, 'broker 1 may lack records that are committed after the change')
})

test('eligible leader replicas stay unless the min.insync.replicas that applies is lowered', async t => {
  const CLUSTER = { resourceType: 4, resourceName: '' }
  const TOPIC = { resourceType: 2, resourceName: 'a' }
  const cases = [
    { name: 'the same default', own: null, resource: CLUSTER, value: '2', elr: [1] },
    { name: 'a higher default', own: null, resource: CLUSTER, value: '3', elr: [1] },
    { name: 'a lower default', own: null, resource: CLUSTER, value: '1', elr: [] },
    { name: 'the default as the own value', own: null, resource: TOPIC, value: '2', elr: [1] },
    { name: 'an own value below the default', own: null, resource: TOPIC, value: '1', elr: [] },
    { name: 'a higher own value', own: '2', resource: TOPIC, value: '3', elr: [1] },
    { name: 'back to an equal default', own: '2', resource: TOPIC, value: null, elr: [1] },
    { name: 'back to a default that still means all replicas', own: '3', resource: TOPIC, value: null, elr: [1] },
    { name: 'a lower default beside an own value', own: '2', resource: CLUSTER, value: '1', elr: [1] }
  ]
  for (const { name, own, resource, value, elr } of cases) {
    const on = withTopic([1, 2], [1, 2], own === null ? {} : { 'min.insync.replicas': own })
    const alter = (target: typeof TOPIC, to: string | null) => {
      const configs = [{ name: 'min.insync.replicas', configOperation: to === null ? 1 : 0, value: to }]
      return run(on, decideIncrementalAlterConfigs(on.image, [{ ...target, configs }], false, on.rules))
    }
    alter(CLUSTER, '2')
    run(on, { records: decideFence(on.image, 1, on.rules), response: null })
    shows(t, partition(on), { elr: [1] }, `before ${name}`)
    shows(t, alter(resource, value), [{ errorCode: 0 }], name)
    shows(t, partition(on), { elr }, name)
  }
})

test('all changes of min.insync.replicas in one request count together', async t => {
  const change = (resourceType: number, resourceName: string, value: string | null) => ({
    resourceType,
    resourceName,
    configs: [{ name: 'min.insync.replicas', configOperation: value === null ? 1 : 0, value }]
  })
  const cases = [
    { own: { 'min.insync.replicas': '2' }, value: null, elr: [] },
    { own: {}, value: '2', elr: [1] }
  ]
  for (const { own, value, elr } of cases) {
    const resources = [change(2, 'a', value), change(4, '', '1')]
    for (const request of [resources, resources.toReversed()]) {
      const on = withTopic([1, 2], [1, 2], own)
      run(on, decideIncrementalAlterConfigs(on.image, [change(4, '', '2')], false, on.rules))
      run(on, { records: decideFence(on.image, 1, on.rules), response: null })
      run(on, decideIncrementalAlterConfigs(on.image, request, false, on.rules))
      shows(t, partition(on), { elr }, `a lower default, and ${value} as the topic's value`)
    }
  }
})

test('one record clears the eligible leader replicas of very many topics', async t => {
  const on = withTopic([1, 2], [1, 2])
  const lower = (value: string) => {
    const configs = [{ name: 'min.insync.replicas', configOperation: 0, value }]
    return decideIncrementalAlterConfigs(on.image, [{ resourceType: 4, resourceName: '', configs }], false, on.rules)
  }
  run(on, lower('2'))
  run(on, { records: decideFence(on.image, 1, on.rules), response: null })
  for (let index = 0; index < 1000; index++) {
    on.image.topicsByName.set(`t${index}`, {
      name: `t${index}`,
      topicId: idOf(`${index}`),
      partitions: [partition(on)]
    })
  }
  const chosen = { type: 'ConfigRecord', record: { name: 'is-one-chosen' } }
  shows(t, lower('1').records, [
    { type: 'ConfigRecord' },
    chosen,
    { type: 'ClearElrRecord', record: { topicName: '' } }
  ])
})

/** Creates a partition without in-sync replicas. Either both replicas are eligible leader replicas, or both brokers
 *  have crashed and broker 1 was the last known leader. */
function leaderless(t: Test, how: 'eligible' | 'last known') {
  const on = withTopic([1, 2], [1, 2], { 'min.insync.replicas': '2' })
  for (const id of [2, 1]) run(on, { records: decideFence(on.image, id, on.rules), response: null })
  if (how === 'last known') for (const id of [1, 2]) register(on, id, { incarnationId: idOf(`crashed ${id}`) })
  const known = { leader: -1, isr: [], elr: how === 'eligible' ? [1, 2] : [], lastKnownElr: [1] }
  shows(t, partition(on), known)
  return { on, known, leaderRecoveryState: how === 'eligible' ? 0 : 1 }
}

test('a change of min.insync.replicas lets a partition with an empty in-sync set recover', async t => {
  const resources = [
    { resourceType: 4, resourceName: '' },
    { resourceType: 2, resourceName: 'a' }
  ]
  const configs = [{ name: 'min.insync.replicas', configOperation: 0, value: '1' }]
  for (const how of ['eligible', 'last known'] as const) {
    for (const resource of resources) {
      const { on, known, leaderRecoveryState } = leaderless(t, how)
      run(on, decideIncrementalAlterConfigs(on.image, [{ ...resource, configs }], false, on.rules))
      shows(t, partition(on), known, `${how}, resource type ${resource.resourceType}`)
      heartbeat(on, 1)
      electLeaderless(on)
      // If only the default has changed, the topic's own min.insync.replicas is still 2, and broker 1 cannot commit
      // alone. So broker 2 stays eligible.
      const elr = how === 'eligible' && resource.resourceType === 4 ? [2] : []
      shows(t, partition(on), { leader: 1, isr: [1], elr, lastKnownElr: [], leaderRecoveryState })
    }
  }
})

test('disabling eligible leader replicas (KIP-966) puts the electable replicas back into the ISR', async t => {
  for (const how of ['eligible', 'last known'] as const) {
    const { on, leaderRecoveryState } = leaderless(t, how)
    const level = { feature: 'eligible.leader.replicas.version', maxVersionLevel: 0, upgradeType: 2 }
    const request = { featureUpdates: [{ ...level, allowDowngrade: false }], validateOnly: false }
    t.equal(run(on, decideUpdateFeatures(on.image, request, { voters: [100], kraftVersion: 0 }, on.rules)).errorCode, 0)
    const isr = how === 'eligible' ? [1, 2] : [1]
    shows(t, partition(on), { leader: -1, isr, elr: [], lastKnownElr: [], leaderRecoveryState })
    heartbeat(on, 1)
    electLeaderless(on)
    shows(t, partition(on), { leader: 1, isr: [1], elr: [], leaderRecoveryState })
  }
})

test('the cluster id cannot be changed as a cluster-wide setting', async t => {
  const on = cluster([1])
  const all = { resourceType: 4, resourceName: '' }
  const id = () => clusterIdOf(on.image)
  const before = id()
  t.type(before, 'string')
  for (const [configOperation, value] of [
    [1, null],
    [0, 'another']
  ] as const) {
    const configs = [{ name: 'moldau.cluster.id', configOperation, value }]
    const [outcome] = run(on, decideIncrementalAlterConfigs(on.image, [{ ...all, configs }], false, on.rules))
    t.equal(errorName(outcome?.errorCode ?? -2), 'INVALID_CONFIG')
  }
  const configs = [{ name: 'min.insync.replicas', value: '2' }]
  const [replaced] = run(on, decideAlterConfigs(on.image, [{ ...all, configs }], false, on.rules))
  t.equal(errorName(replaced?.errorCode ?? -2), 'NONE')
  t.equal(on.image.configs(4, '').get('min.insync.replicas'), '2')
  t.equal(id(), before, 'the cluster id is not a setting with a default')
})

test('a new controller aborts an unfinished metadata transaction', async t => {
  for (const isNew of [true, false]) {
    const on = isNew ? { ...cluster([]), image: new MetadataImage() } : withTopic([1], [1])
    on.image.apply(recordAt(30, 'BeginTransactionRecord', { name: 'Bootstrap records' }))
    on.image.apply(recordAt(30, 'TopicRecord', { name: 'half', topicId: on.rules.random.uuid() }))
    const self = { nodeId: 101, incarnationId: on.rules.random.uuid(), isBroker: true, controllerEndPoints: [] }
    const facts = {
      ...self,
      minInsyncReplicas: 1,
      newClusterId: () => 'id',
      bootstrap: [],
      commonLevel: METADATA_VERSION
    }
    run(on, decideActivation(on.image, facts))
    t.notOk(on.image.isInTransaction)
    t.notOk(on.image.topicsByName.has('half'))
    t.equal(on.image.metadataVersion, METADATA_VERSION)
    t.ok(on.image.controllers.has(101))
  }
})
