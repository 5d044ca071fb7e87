// A topic that validates schemas, on a broker with its registry.
import { test } from 'tap'
import { NEVER } from '../../../../../broker/config/settings/setting.ts'
import { LOOK_UP_MS, LOOK_UPS_MAX } from '../../../../../broker/features/schemas/checks/accepted-schemas.ts'
import { NAMED_MAX } from '../../../../../broker/features/schemas/checks/named-schemas.ts'
import type { CallRegistry } from '../../../../../broker/features/schemas/registry/calls.ts'
import { topicPieces } from '../../../../../broker/metrics/traffic.ts'
import { LATEST } from '../../../../../protocol/constants.ts'
import { errorName } from '../../../../../protocol/errors.ts'
import { describeConfigs } from '../../../../../protocol/messages/describe-configs.ts'
import { produce } from '../../../../../protocol/messages/produce.ts'
import { type BatchDraft, buildBatch, type RecordDraft } from '../../../../../protocol/records/builder.ts'
import { ID_HEADERS, withId } from '../../../../../protocol/schema-formats/base/wire.ts'
import { longOnly } from '../../../../form.ts'
import { startCluster } from '../../../../harness/brokers.ts'
import { TestProducer } from '../../../../harness/producer.ts'
import { eventually, until } from '../../../../harness/waiting.ts'
import { worldOf } from '../../../broker-fixture.ts'

const TOPIC = 2
const VALUES = { 'confluent.value.schema.validation': 'true' }
const PAYLOADS = { 'moldau.schema.payload.validation': 'true' }
const avro = (name: string) => ({
  schema: JSON.stringify({ type: 'record', name, namespace: 'shop', fields: [{ name: 'note', type: 'string' }] })
})
/** Avro's encoding of `{ note: 'a' }`. */
const NOTE = Buffer.of(2, 97)
const note = (id: number): Buffer => withId(id, NOTE)

type Given = Buffer | null | Partial<RecordDraft>

function batchOf(given: readonly Given[], draft: Partial<BatchDraft> = {}): Buffer {
  const records = given.map(each => ({
    timestamp: -1,
    key: null,
    value: null,
    ...(each === null || Buffer.isBuffer(each) ? { value: each } : each)
  }))
  return buildBatch({ ...draft, records })
}

// One broker for all, because each starts two threads.
test('a broker', async t => {
  // The registry's records have the real time, which is far ahead of the test's clock.
  const world = await worldOf(t, 'moldau.check.compressed.batches=false', `log.message.timestamp.after.max.ms=${NEVER}`)
  const { schemas, measures } = world.broker.services
  const { call } = schemas
  const ask = async (method: string, url: string, body?: object) =>
    JSON.parse((await call({ method, url, body: JSON.stringify(body) ?? '' })).body)
  const register = (subject: string, body: object): Promise<{ id: number; guid: string }> =>
    ask('POST', `/subjects/${subject}/versions`, body)
  const send = (topic: string, given: readonly Given[], draft?: Partial<BatchDraft>) =>
    world.produceBatch(topic, batchOf(given, draft))
  /** The name of the error, and its message. */
  const verdict = async (...what: Parameters<typeof send>): Promise<string> => {
    const { errorCode, errorMessage } = await send(...what)
    return errorCode === 0 ? 'accepted' : `${errorName(errorCode)} ${errorMessage}`
  }
  const topicWith = async (topic: string, configs: Record<string, string>, partitions = 1): Promise<number> => {
    await world.create(topic, configs, partitions)
    return (await register(`${topic}-value`, avro(topic))).id
  }
  const replaceRegistry = (other: CallRegistry): void => void Object.assign(schemas, { call: other })
  t.afterEach(() => replaceRegistry(call))

  await t.test('lists the settings only where they are set, and refuses those that contradict', async t => {
    await world.create('plain')
    await world.create('listed', VALUES)
    const resources = ['plain', 'listed'].map(resourceName => ({
      resourceType: TOPIC,
      resourceName,
      configurationKeys: null
    }))
    const { results } = await (await world.client()).send(describeConfigs, 4, { resources })
    const names = results.map(each => each.configs.map(({ name }) => name).filter(name => /schema|subject/.test(name)))
    t.strictSame(names, [[], Object.keys(VALUES)])
    t.equal(await verdict('plain', [NOTE]), 'accepted')
    const strategies = (confluent: string, redpanda: string) =>
      world.create('other', {
        'confluent.key.subject.name.strategy': confluent,
        'redpanda.key.subject.name.strategy': redpanda
      })
    t.match((await strategies('RecordNameStrategy', 'TopicNameStrategy')).errorMessage, /differ; set only one$/)
    t.match((await strategies('com.example.Own', 'com.example.Own')).errorMessage, /expected TopicNameStrategy/)
  })

  await t.test("checks keys under Redpanda's name of the setting", async t => {
    await world.create('redpanda-keys', { 'redpanda.key.schema.id.validation': 'true' })
    t.equal(await verdict('redpanda-keys', [NOTE]), 'accepted')
    t.match(await verdict('redpanda-keys', [{ key: NOTE, value: NOTE }]), /key/)
  })

  await t.test("takes the ids and guids of the topic's subject, in a prefix or a header, and nulls", async t => {
    await world.create('orders', VALUES)
    const { id, guid } = await register('orders-value', avro('Order'))
    const byGuid = Buffer.from(`01${guid.replaceAll('-', '')}`, 'hex')
    const inHeader = (value: Buffer) => ({ value: NOTE, headers: [{ key: ID_HEADERS.value, value }] })
    const all = [note(id), null, { key: NOTE, value: byGuid }, inHeader(byGuid), inHeader(withId(id, Buffer.of()))]
    t.equal(await verdict('orders', all), 'accepted')
    t.match(await verdict('orders', [{ ...inHeader(note(99)), value: note(id) }]), /names schema id 99/)
    t.match(await verdict('orders', [Buffer.alloc(17, 1)]), /guid 01010101-.*, which the registry does not have$/)
  })

  await t.test('refuses the whole batch, names the record and the reason, counts and logs', async t => {
    const id = await topicWith('named', VALUES)
    const other = (await register('elsewhere-value', avro('Other'))).id
    const { errorCode, errorMessage, recordErrors } = await send('named', [note(id), note(other)])
    const reason = `the value names schema id ${other}, which is no live version of subject named-value, but of elsewhere-value`
    t.strictSame(
      [errorName(errorCode), errorMessage, recordErrors],
      [
        'INVALID_RECORD',
        `topic named rejects record 1 of the batch: ${reason}`,
        [{ batchIndex: 1, batchIndexErrorMessage: reason }]
      ]
    )
    const unnamed = await send('named', [NOTE, note(id), Buffer.of()])
    t.strictSame(
      unnamed.recordErrors.map(each => each.batchIndex),
      [0, 2]
    )
    t.match(unnamed.errorMessage, /record 0 of the batch: the value names no schema/)
    t.equal(await world.offset('named', LATEST), 0)
    t.match([...topicPieces(measures)].join(''), '\nmoldau_schema_refused_records_total{topic="named"} 5\n')
    const logged = world.lines.filter(each => each.msg === 'records-refused' && Reflect.get(each, 'topic') === 'named')
    t.strictSame(
      logged.map(each => Reflect.get(each, 'reason')),
      [errorMessage]
    )
  })

  await t.test('follows registrations, deletions, aliases and settings', async t => {
    const id = await topicWith('changing', { 'redpanda.value.schema.id.validation': 'true' })
    t.match(await verdict('changing', [note(id + 1)]), /does not have$/)
    await register('target', avro('Target'))
    await ask('PUT', '/config/changing-key', { alias: 'target' })
    t.equal(await verdict('changing', [{ key: NOTE, value: note(id) }]), 'accepted')
    await world.set(TOPIC, 'changing', 'confluent.key.schema.validation', 'true')
    t.match(
      await verdict('changing', [{ key: note(id) }]),
      /the key names .* subject changing-key, but of changing-value$/
    )
    t.equal(await verdict('changing', [{ key: note(id + 1), value: note(id) }]), 'accepted')
    await ask('DELETE', '/subjects/changing-value')
    t.match(await verdict('changing', [note(id)]), /which was deleted$/)
    await register('changing-value', avro('changing'))
    t.equal(await verdict('changing', [note(id)]), 'accepted')
  })

  await t.test('knows the subjects that are named after records', async t => {
    const java = 'io.confluent.kafka.serializers.subject.RecordNameStrategy'
    await world.create('record', { ...VALUES, 'confluent.value.subject.name.strategy': java })
    await world.create('both', { ...VALUES, 'redpanda.value.subject.name.strategy': 'TopicRecordNameStrategy' })
    const ids = [
      await register('shop.A', avro('A')),
      await register('both-shop.B', avro('B')),
      await register('shop.D', avro('C'))
    ]
    const taken = async (topic: string) =>
      (await Promise.all(ids.map(({ id }) => send(topic, [note(id)])))).map(each => each.errorCode === 0)
    t.strictSame(
      [await taken('record'), await taken('both')],
      [
        [true, false, false],
        [false, true, false]
      ]
    )
  })

  await t.test('looks into compressed batches of any size', async t => {
    const id = await topicWith('packed', { ...VALUES, 'message.timestamp.type': 'LogAppendTime' })
    for (const first of [note(id), withId(id, Buffer.alloc(2 << 20))]) {
      t.equal(await verdict('packed', [first, note(id)], { compression: 'gzip' }), 'accepted')
      t.match(await verdict('packed', [first, note(0)], { compression: 'gzip' }), /^INVALID_RECORD .* record 1 /)
    }
  })

  await t.test('decodes payloads of each type, with references', async t => {
    const id = await topicWith('decoded', PAYLOADS)
    await ask('PUT', '/config/decoded-value', { compatibility: 'NONE' })
    await register('amount', { schemaType: 'JSON', schema: '{"minimum":0}' })
    const references = [{ name: 'amount', subject: 'amount', version: 1 }]
    const json = await register('decoded-value', {
      schemaType: 'JSON',
      schema: '{"properties":{"price":{"$ref":"amount"}}}',
      references
    })
    const proto = await register('decoded-value', {
      schemaType: 'PROTOBUF',
      schema: 'syntax = "proto3"; message M { string note = 1; }'
    })
    const price = (value: number): Buffer => withId(json.id, Buffer.from(`{"price":${value}}`))
    const good = [note(id), price(1), withId(proto.id, Buffer.of(0, 10, 1, 97)), null]
    t.equal(await verdict('decoded', good, { compression: 'gzip' }), 'accepted')
    t.match(
      await verdict('decoded', [...good, price(-1)]),
      /record 4 of the batch: the value does not fit schema id \d+: price: must be >= 0$/
    )
    t.match(await verdict('decoded', [withId(id, Buffer.of(100, 97))]), /^INVALID_RECORD .* does not fit .*note/)
    t.match(await verdict('decoded', [withId(proto.id, Buffer.of(0, 10, 9, 97))]), /^INVALID_RECORD .* does not fit/)
  })

  await t.test("keeps a producer's batches in order, also in a transaction", async t => {
    const id = await topicWith('ordered', VALUES)
    const batches = [[note(id)], [null], [note(id)]].map((each, baseSequence) =>
      send('ordered', each, { producerId: 7000, producerEpoch: 0, baseSequence })
    )
    t.strictSame(
      (await Promise.all(batches)).map(each => each.baseOffset),
      [0, 1, 2]
    )
    await world.set(TOPIC, 'ordered', 'moldau.schema.payload.validation', 'true')
    const producer = new TestProducer(await world.connect(), 'checked', 2)
    await producer.init()
    t.equal(await producer.write('ordered', 'no schema'), 'INVALID_RECORD')
    t.equal(await producer.produce('ordered', note(id).toString(), { sequence: 0 }), 'NONE')
    await producer.finish(true)
    t.equal(await world.offset('ordered', LATEST), 5)
  })

  await t.test('asks for a retry while the registry cannot answer, and takes what it knows', async t => {
    const id = await topicWith('outage', VALUES)
    await send('outage', [note(id)])
    const second = (await register('outage-value', { schema: avro('outage').schema.replace('{', '{"doc":"2",') })).id
    replaceRegistry(async () => ({ status: 500, body: '{"error_code":50002,"message":"no leader"}' }))
    t.equal(await verdict('outage', [note(id)]), 'accepted')
    const inOrder = (schemaId: number, baseSequence: number) =>
      verdict('outage', [note(schemaId)], { producerId: 7001, producerEpoch: 0, baseSequence })
    t.match(await inOrder(second, 0), /^NOT_ENOUGH_REPLICAS .* no leader$/)
    t.match(await inOrder(id, 1), /^NOT_ENOUGH_REPLICAS an earlier batch/)
    replaceRegistry(call)
    t.strictSame([await inOrder(second, 0), await inOrder(id, 1)], ['accepted', 'accepted'])
  })

  await t.test('bounds the look-ups of unknown ids, and the time that they wait', async t => {
    await topicWith('flood', VALUES, 3 * LOOK_UPS_MAX)
    const urls: string[] = []
    replaceRegistry(request => {
      urls.push(request.url)
      return call(request)
    })
    const unknown = (count: number): Buffer[] => Array.from({ length: count }, (_, index) => note(5000 + index))
    t.match(await verdict('flood', unknown(500)), /schema id 5000, which the registry does not have$/)
    t.match(await verdict('flood', unknown(NAMED_MAX + 1)), /a batch may name only 1000$/)
    t.equal(urls.length, 1)
    const held: (() => void)[] = []
    replaceRegistry(request => new Promise(resolve => held.push(() => resolve(call(request)))))
    const partitionData = unknown(3 * LOOK_UPS_MAX).map((value, index) => ({ index, records: batchOf([value]) }))
    const request = { acks: 1, timeoutMs: 60_000, topicData: [{ name: 'flood', partitionData }] }
    const response = (await world.client()).send(produce, 9, request)
    await until(() => held.length > 0)
    world.clock.advance(LOOK_UP_MS)
    const codes = (await response).responses[0]!.partitionResponses.map(each => errorName(each.errorCode))
    t.strictSame([[...new Set(codes)], held.length], [['NOT_ENOUGH_REPLICAS'], LOOK_UPS_MAX])
  })
})

test(
  'on three nodes, kafkajs writes with a schema that any of them has just registered or deleted',
  longOnly,
  async t => {
    const cluster = await startCluster({ brokers: 3 })
    const kafka = cluster.kafka({ retry: { retries: 10 } })
    const admin = kafka.admin()
    const producer = kafka.producer()
    t.teardown(() => cluster.stop())
    await Promise.all([admin.connect(), producer.connect()])
    const configEntries = Object.entries(PAYLOADS).map(([name, value]) => ({ name, value }))
    await admin.createTopics({ topics: [{ topic: 'orders', numPartitions: 3, replicationFactor: 3, configEntries }] })
    const url = `${cluster.schemaRegistry.split(',')[0]}/subjects/orders-value`
    const written = (id: number, partition: number): Promise<string> =>
      producer.send({ topic: 'orders', messages: [{ partition, value: note(id) }] }).then(
        () => 'accepted',
        error => error.type
      )
    const onAll = (id: number): Promise<string[]> => Promise.all([0, 1, 2].map(partition => written(id, partition)))
    for (let id = 1; id <= 3; id++) {
      t.strictSame(await onAll(id), Array(3).fill('INVALID_RECORD'))
      const body = JSON.stringify({ schema: avro('Order').schema.replace('{', `{"doc":"${id}",`) })
      await (
        await fetch(`${url}/versions`, { method: 'POST', headers: { 'content-type': 'application/json' }, body })
      ).text()
      t.strictSame(await onAll(id), Array(3).fill('accepted'))
    }
    await (await fetch(`${url}/versions/1`, { method: 'DELETE' })).text()
    await eventually(
      () => onAll(1),
      all => all.every(each => each === 'INVALID_RECORD')
    )
    t.strictSame(await onAll(2), Array(3).fill('accepted'))
  }
)
