// Tests DescribeConfigs, AlterConfigs, IncrementalAlterConfigs and ListConfigResources, with a real metadata image and
// a controller that applies each change immediately. The responses contain the right values, sources and synonyms, and
// invalid changes are refused. A change is in effect by the time it is acknowledged.
import { test } from 'tap'
import { onAlterConfigs, onIncrementalAlterConfigs } from '../../../broker/handlers/cluster/alter-configs.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { ConfigSource } from '../../../protocol/messages/describe-configs.ts'
import { shows } from '../../harness/shows.ts'
import { SET, worldOf } from './config-fixture.ts'

const TOPIC = 2
const BROKER = 4
const BROKER_LOGGER = 8
const CLIENT_METRICS = 16
const GROUP = 32
const DELETE = 1
const APPEND = 2
const SUBTRACT = 3

test('for a topic setting, DescribeConfigs returns the value, the broker-level synonyms and the default', async t => {
  const { describe, change } = worldOf('log.retention.hours=24', 'message.max.bytes=2000000')
  const before = await describe(TOPIC, 'orders')
  t.equal(before.errorCode, 0)
  t.equal(before.errorMessage, null, 'no error message: clients treat an empty string as an error')
  t.equal(before.byName.size, 37, 'all topic settings except internal ones')
  shows(t, before.byName.get('retention.ms'), {
    value: '86400000',
    // The source is the default, as in Apache Kafka, because the first synonym (log.retention.ms) is not set.
    configSource: ConfigSource.DEFAULT,
    readOnly: false,
    isSensitive: false,
    configType: 5
  })
  t.strictSame(before.byName.get('retention.ms')?.synonyms, [])
  shows(t, before.byName.get('max.message.bytes'), { value: '2000000', configSource: ConfigSource.STATIC_BROKER })
  shows(t, before.byName.get('flush.ms'), { value: '9223372036854775807', configSource: ConfigSource.DEFAULT })
  shows(t, before.byName.get('remote.storage.enable'), {
    value: 'false',
    configSource: ConfigSource.DEFAULT,
    synonyms: []
  })
  shows(t, before.byName.get('cleanup.policy'), { value: 'delete', configType: 7, documentation: /KIP-1161/ })

  shows(t, await change(TOPIC, 'orders', [['retention.ms', SET, '5']]), { errorCode: 0, errorMessage: null })
  shows(t, await change(BROKER, '', [['log.retention.ms', SET, '7']]), { errorCode: 0 })
  shows(t, await change(BROKER, '1', [['log.retention.ms', SET, '6']]), { errorCode: 0 })
  const after = (await describe(TOPIC, 'orders', ['retention.ms'])).configs!
  t.equal(after.length, 1)
  shows(t, after[0], {
    value: '5',
    configSource: ConfigSource.TOPIC,
    synonyms: [
      { name: 'retention.ms', value: '5', source: ConfigSource.TOPIC },
      { name: 'log.retention.ms', value: '6', source: ConfigSource.DYNAMIC_BROKER },
      { name: 'log.retention.ms', value: '7', source: ConfigSource.DYNAMIC_DEFAULT_BROKER },
      { name: 'log.retention.hours', value: '24', source: ConfigSource.STATIC_BROKER },
      { name: 'log.retention.hours', value: '168', source: ConfigSource.DEFAULT }
    ]
  })
})

test('topic settings support SET, APPEND, SUBTRACT, DELETE and replacement; invalid changes do nothing', async t => {
  const { change, metadata, services, context } = worldOf()
  const own = () => Object.fromEntries(metadata.image.configs(TOPIC, 'orders'))
  await change(TOPIC, 'orders', [
    ['retention.ms', SET, '5'],
    ['cleanup.policy', APPEND, 'compact']
  ])
  t.strictSame(own(), { 'retention.ms': '5', 'cleanup.policy': 'delete,compact' })
  await change(TOPIC, 'orders', [
    ['retention.ms', DELETE, null],
    ['cleanup.policy', SUBTRACT, 'delete']
  ])
  t.strictSame(own(), { 'cleanup.policy': 'compact' })

  const refusals: [[string, number, string | null][], number, RegExp][] = [
    [
      [['retention.ms', SET, 'x']],
      ErrorCode.INVALID_CONFIG,
      /retention\.ms=x: not a whole number; expected a long of at least -1/
    ],
    [
      [['retention.m', SET, '1']],
      ErrorCode.INVALID_CONFIG,
      /unknown topic setting retention\.m; did you mean retention\.ms\?/
    ],
    [[['segment.bytes', SET, '1']], ErrorCode.INVALID_CONFIG, /too small/],
    [[['retention.ms', APPEND, '1']], ErrorCode.INVALID_CONFIG, /LIST/],
    [[['retention.ms', SET, null]], ErrorCode.INVALID_REQUEST, /retention\.ms needs a value/],
    [
      [
        ['retention.ms', SET, '1'],
        ['retention.ms', SET, '2']
      ],
      ErrorCode.INVALID_REQUEST,
      /repeated/
    ],
    [[['remote.storage.enable', SET, 'true']], ErrorCode.INVALID_CONFIG, /compacted topic cannot be tiered/],
    [
      [
        ['retention.bytes', SET, '7'],
        ['segment.ms', SET, '0']
      ],
      ErrorCode.INVALID_CONFIG,
      /segment\.ms=0/
    ]
  ]
  for (const [configs, errorCode, errorMessage] of refusals) {
    shows(t, await change(TOPIC, 'orders', configs), { errorCode, errorMessage })
  }
  shows(t, await change(TOPIC, 'missing', [['retention.ms', SET, '1']]), {
    errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
  })
  shows(t, await change(TOPIC, '', [['retention.ms', SET, '1']]), { errorCode: ErrorCode.INVALID_REQUEST })
  shows(t, await change(99, 'orders', [['retention.ms', SET, '1']]), { errorCode: ErrorCode.INVALID_REQUEST })
  shows(
    t,
    await change(TOPIC, 'orders', [['retention.ms', SET, '1']], true),
    { errorCode: 0 },
    'validateOnly changes nothing'
  )
  t.strictSame(own(), { 'cleanup.policy': 'compact' })

  const replace = (configs: { name: string; value: string }[]) =>
    onAlterConfigs.handle(
      { resources: [{ resourceType: TOPIC, resourceName: 'orders', configs }], validateOnly: false } as never,
      context,
      services
    )
  await replace([{ name: 'retention.ms', value: '9' }])
  t.strictSame(own(), { 'retention.ms': '9' }, 'settings that the request leaves out return to their defaults')
  shows(t, (await replace([{ name: 'nope', value: '9' }]))!.responses, [{ errorCode: ErrorCode.INVALID_CONFIG }])
})

test('IncrementalAlterConfigs returns its results in request order, whichever node handled each resource', async t => {
  const { services, context } = worldOf()
  const resource = (resourceType: number, resourceName: string, name: string, value: string) => ({
    resourceType,
    resourceName,
    configs: [{ name, configOperation: SET, value }]
  })
  const resources = [
    resource(BROKER_LOGGER, '1', 'root', 'DEBUG'),
    resource(TOPIC, 'orders', 'retention.ms', '1'),
    resource(BROKER, '2', 'log.retention.ms', '1'),
    resource(TOPIC, 'missing', 'retention.ms', '1')
  ]
  const response = await onIncrementalAlterConfigs.handle(
    { resources, validateOnly: false } as never,
    context,
    services
  )
  t.strictSame(
    response!.responses!.map(each => [each.resourceType, each.resourceName, each.errorCode]),
    [
      [BROKER_LOGGER, '1', ErrorCode.NONE],
      [TOPIC, 'orders', ErrorCode.NONE],
      [BROKER, '2', ErrorCode.INVALID_REQUEST],
      [TOPIC, 'missing', ErrorCode.UNKNOWN_TOPIC_OR_PARTITION]
    ]
  )
})

test('per-broker and cluster-wide dynamic settings take effect before the response, and can be deleted', async t => {
  const { describe, change, config } = worldOf('log.cleanup.policy=delete')
  const value = async () => {
    const { value, configSource } = (await describe(BROKER, '1', ['log.cleanup.policy'])).configs![0]!
    return `${value} ${configSource}`
  }
  t.equal(await value(), `delete ${ConfigSource.STATIC_BROKER}`)
  await change(BROKER, '', [['log.cleanup.policy', SET, 'compact']])
  t.equal(config.logConfig().compacts, true)
  t.equal(await value(), `compact ${ConfigSource.DYNAMIC_DEFAULT_BROKER}`)
  await change(BROKER, '1', [['log.cleanup.policy', APPEND, 'compact']])
  t.equal(await value(), `delete,compact ${ConfigSource.DYNAMIC_BROKER}`)
  const defaults = await describe(BROKER, '')
  shows(t, defaults.configs, [
    {
      name: 'log.cleanup.policy',
      value: 'compact',
      synonyms: [{ name: 'log.cleanup.policy', value: 'compact', source: ConfigSource.DYNAMIC_DEFAULT_BROKER }]
    }
  ])
  await change(BROKER, '1', [['log.cleanup.policy', DELETE, null]])
  await change(BROKER, '', [['log.cleanup.policy', DELETE, null]])
  t.equal(await value(), `delete ${ConfigSource.STATIC_BROKER}`)
  t.equal(config.logConfig().compacts, false)
  t.strictSame((await describe(BROKER, '')).configs, [])
})

test('DescribeConfigs lists all broker settings, hides passwords, and marks read-only settings', async t => {
  const { describe, change } = worldOf('ssl.key.password=hush')
  const { byName } = await describe(BROKER, '1')
  t.ok(byName.size > 330)
  shows(t, byName.get('num.partitions'), {
    value: '1',
    readOnly: true,
    configSource: ConfigSource.DEFAULT,
    configType: 3
  })
  shows(t, byName.get('message.max.bytes'), { readOnly: false })
  shows(t, byName.get('ssl.key.password'), {
    value: null,
    isSensitive: true,
    configType: 9,
    synonyms: [{ value: null, source: ConfigSource.STATIC_BROKER }]
  })
  shows(t, byName.get('log.retention.ms'), { value: null })
  t.strictSame(byName.get('log.retention.ms')?.synonyms, [])
  t.notOk(byName.has('log.initial.task.delay.ms'), 'internal settings are not listed')
  shows(t, byName.get('num.io.threads'), { documentation: /Without effect: a single event loop/ })
  const refusals: [string, string, string, RegExp][] = [
    ['1', 'num.partitions', '3', /num\.partitions is read when the broker starts/],
    ['1', 'message.max.bytes', 'x', /message\.max\.bytes=x: not a whole number/],
    ['2', 'message.max.bytes', '1', /this is broker 1/],
    ['x', 'message.max.bytes', '1', /this is broker 1/],
    ['', 'ssl.keystore.location', '/k', /for single brokers/]
  ]
  for (const [name, key, value, errorMessage] of refusals) {
    shows(
      t,
      await change(BROKER, name, [[key, SET, value]]),
      { errorCode: ErrorCode.INVALID_REQUEST, errorMessage },
      `${key}=${value}`
    )
  }
  shows(t, await describe(BROKER, '2'), {
    errorCode: ErrorCode.INVALID_REQUEST,
    errorMessage: /this is broker 1/,
    configs: []
  })
  shows(t, await change(BROKER, '1', [['leader.replication.throttled.rate', SET, '1000']]), { errorCode: 0 })
  shows(t, (await describe(BROKER, '1')).byName.get('leader.replication.throttled.rate'), { value: '1000' })
})

test('a broker stores an unknown setting, logs its name once, and hides its value', async t => {
  const { describe, change, lines } = worldOf()
  for (const [name, key, value] of [
    ['1', 'cleanup.policy', 'delete'],
    ['1', 'my.plugin.token', 'hush'],
    ['', 'mesage.max.bytes', '5'],
    ['1', 'listener.name.inside.max.connections', '7'],
    ['1', 'listener.name.inside.max.connections.per.ip', '7']
  ] as const)
    shows(t, await change(BROKER, name, [[key, SET, value]]), { errorCode: 0 }, key)
  const complaints = lines.flatMap(({ msg, complaint }) => (msg === 'setting-left-out' ? [complaint] : []))
  shows(t, complaints, [
    /^unknown setting cleanup\.policy.*kept, without effect/,
    /my\.plugin\.token/,
    /did you mean message\.max\.bytes\?/,
    /one value applies to all listeners/
  ])
  t.equal(complaints.length, 4)
  const { byName } = await describe(BROKER, '1')
  const hidden = { value: null, isSensitive: true, readOnly: true, configType: 0 }
  shows(t, byName.get('my.plugin.token'), {
    ...hidden,
    configSource: ConfigSource.DYNAMIC_BROKER,
    synonyms: [{ name: 'my.plugin.token', value: null }]
  })
  shows(t, byName.get('mesage.max.bytes'), { ...hidden, configSource: ConfigSource.DYNAMIC_DEFAULT_BROKER })
  shows(t, byName.get('listener.name.inside.max.connections'), {
    value: '7',
    isSensitive: false,
    configType: 3,
    synonyms: [{ value: '7' }, { name: 'max.connections', value: '2147483647', source: ConfigSource.DEFAULT }]
  })
  shows(t, await change(BROKER, '1', [['listener.name.inside.max.connections', SET, 'x']]), {
    errorCode: ErrorCode.INVALID_REQUEST,
    errorMessage: /not a whole number/
  })
  shows(t, (await describe(BROKER, '')).configs, [{ name: 'mesage.max.bytes', value: null, isSensitive: true }])
  shows(t, await change(BROKER, '1', [['my.plugin.token', DELETE, null]]), { errorCode: 0 })
  t.notOk((await describe(BROKER, '1')).byName.has('my.plugin.token'))
  shows(t, await change(TOPIC, 'orders', [['my.plugin.token', SET, 'x']]), { errorCode: ErrorCode.INVALID_CONFIG })
})

test('config requests are refused if the topic is missing or the resource name is invalid', async t => {
  const { describe } = worldOf()
  shows(t, await describe(TOPIC, 'missing'), { errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, configs: [] })
  shows(t, await describe(TOPIC, 'a b'), { errorCode: ErrorCode.INVALID_TOPIC_EXCEPTION })
  shows(t, await describe(99, 'x'), { errorCode: ErrorCode.INVALID_REQUEST })
  shows(t, await describe(GROUP, ''), { errorCode: ErrorCode.INVALID_REQUEST })
  shows(t, await describe(CLIENT_METRICS, ''), { errorCode: ErrorCode.INVALID_REQUEST })
})
